/** The version of this SDK. */
export const release = "0.10.0";
