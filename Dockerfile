# For a trial without TLS or authentication (docs/operating/containers.md):
#   docker build -t kvstore . && docker run -e KVSTORE_Insecure=true -p 127.0.0.1:7101:7101 -v kvstore:/data kvstore
FROM mcr.microsoft.com/dotnet/sdk:10.0 AS build
RUN apt-get update && apt-get install -y --no-install-recommends clang zlib1g-dev
WORKDIR /source
COPY . .
# With "yes", warnings, advisories and an outdated runtime stop the build.
ARG KV_RELEASE=no
RUN dotnet publish src/KvStore.Server -c Release --use-current-runtime -p:AsProgram=true -p:PublishAot=true -o /server \
 && dotnet publish src/KvStore.Cli -c Release --use-current-runtime -p:PublishAot=true -o /kvctl

FROM mcr.microsoft.com/dotnet/runtime-deps:10.0
COPY --from=build /server/KvStore.Server /kvctl/kvctl /source/config/container/dotnet /opt/kvstore/bin/
COPY --from=build /source/LICENSE /source/THIRD-PARTY-NOTICES.md /kvctl/LibraryNotices.txt /server/KvStore.Server.cdx.json /kvctl/kvctl.cdx.json /usr/share/doc/kvstore/
COPY --from=build /usr/share/dotnet/LICENSE.txt /usr/share/dotnet/ThirdPartyNotices.txt /usr/share/doc/kvstore/dotnet/
RUN chmod 755 /opt/kvstore/bin/dotnet && mkdir -m 700 /data && chown $APP_UID /data
USER $APP_UID
VOLUME /data
EXPOSE 7101 7201 7301
ENV PATH=/opt/kvstore/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# These addresses are not loopback, so the node starts only with Tls=required or Insecure=true.
ENV KVSTORE_DataDirectory=/data KVSTORE_ClientAddress=0.0.0.0:7101 KVSTORE_PeerAddress=0.0.0.0:7201 \
    KVSTORE_HttpAddress=0.0.0.0:7301
ENTRYPOINT ["/opt/kvstore/bin/KvStore.Server"]
