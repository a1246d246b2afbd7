namespace KvStore.Jepsen.Reports.Page;

/// <summary>The report's style sheet. <see cref="TimelineLayout"/> relies on the font and padding of a bar.</summary>
internal static class ReportStyle
{
    public const string Text = """
        :root {
          color-scheme: light dark;
          --page: light-dark(#f4f5f7, #111418);
          --card: light-dark(#ffffff, #1a1e24);
          --line: light-dark(#dfe3e8, #2c323b);
          --text: light-dark(#1b2028, #e4e7ec);
          --muted: light-dark(#5d6675, #99a2b0);
          --accent: light-dark(#1f5fd0, #7fb0ff);
          --good: light-dark(#14733d, #5fcf8d);
          --warning: light-dark(#8f5700, #f0b550);
          --critical: light-dark(#b8262a, #ff8583);
          --violet: light-dark(#7040b0, #c4a2ff);
          --tone: var(--muted);
          font: 14px/1.45 system-ui, sans-serif;
        }
        .good { --tone: var(--good); }
        .warning, .neighbour { --tone: var(--warning); }
        .critical, .offending, .cited, .read-write { --tone: var(--critical); }
        .placed, .involved, .write-read { --tone: var(--accent); }
        .source, .write-write { --tone: var(--violet); }

        * { box-sizing: border-box; }
        body { max-width: 1240px; margin: 0 auto; padding: 16px; background: var(--page); color: var(--text); }
        header, section {
          margin-bottom: 14px; padding: 14px 18px; border: 1px solid var(--line); border-radius: 8px;
          background: var(--card);
        }
        header { border-left: 6px solid var(--tone); }
        h1 { margin: 0 14px 0 0; display: inline; font-size: 24px; color: var(--tone); }
        h1 + p { display: inline; font-size: 16px; }
        h2 { margin: 0 0 8px; font-size: 16px; }
        p { margin: 6px 0; }
        p, li, dd, td, h2 { overflow-wrap: anywhere; }
        .explanation, .reason { font-size: 16px; }
        .reason {
          padding: 8px 12px; border-radius: 6px; white-space: pre-wrap;
          background: color-mix(in srgb, var(--critical) 9%, var(--card));
        }
        .note, dt, th { color: var(--muted); font-weight: normal; }
        pre, code, .bar, .node text { font: 12px/16px ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace; }
        pre, code { margin: 0; white-space: pre-wrap; overflow-wrap: anywhere; }
        pre { padding: 10px; border-radius: 6px; background: var(--page); }
        #output pre { max-height: 32em; overflow-y: auto; }
        #command { font-size: 13px; user-select: all; }
        details { margin-top: 10px; }
        summary { cursor: pointer; color: var(--accent); }
        section > details:first-child { margin: 0; }
        dl { display: grid; grid-template-columns: max-content 1fr; gap: 3px 18px; margin: 0 0 8px; }
        dd { margin: 0; }
        section > svg, .cycle svg { max-width: 100%; height: auto; }

        .table { margin-top: 8px; overflow-x: auto; }
        table { width: 100%; border-collapse: collapse; }
        th, td { padding: 4px 10px; border-bottom: 1px solid var(--line); text-align: left; vertical-align: baseline; }
        th, .short, .number { white-space: nowrap; }
        .short, .number { width: 1%; }
        .after { width: 25%; white-space: normal; }
        #gaps td:last-child { font-size: 12px; }
        .number { text-align: right; font-variant-numeric: tabular-nums; }
        td code { display: block; min-width: 12ch; max-height: 15em; overflow-y: auto; }
        tr .step { color: var(--tone); font-weight: bold; }
        tr.offending, tr.cited { background: color-mix(in srgb, var(--tone) 7%, transparent); }
        mark { background: light-dark(#fff1b8, #4d3f10); color: inherit; }
        .meter { width: 110px; }
        .meter div { height: 9px; min-width: 1px; border-radius: 2px; background: var(--accent); }

        .timeline { margin-top: 10px; overflow-x: auto; border: 1px solid var(--line); border-radius: 6px; }
        .timeline.from-end { direction: rtl; }
        .chart { position: relative; min-width: 100%; direction: ltr; }
        .chart > svg, .tick, .bar, .point { position: absolute; }
        .chart > svg { top: 0; left: 0; z-index: 1; stroke: var(--accent); stroke-width: 2; pointer-events: none; }
        .chart .skip { stroke-dasharray: 2 4; }
        .chart .impossible { stroke: var(--critical); stroke-dasharray: 6 4; }
        .name {
          position: sticky; left: 0; z-index: 4; display: flex; align-items: center; padding-left: 10px;
          border: solid var(--line); border-width: 0 1px 1px 0; background: var(--card); color: var(--muted);
          font-size: 12px;
        }
        .tick {
          top: 0; height: 100%; padding: 4px; border-left: 1px solid var(--line); color: var(--muted);
          font-size: 11px; white-space: nowrap;
        }
        .bar, .legend span { border: 1px solid var(--tone); border-radius: 4px; }
        .bar, .bar span, .legend span { background: color-mix(in srgb, var(--tone) 12%, var(--card)); }
        .bar span { display: block; width: max-content; position: sticky; left: 100px; z-index: 2; }
        .bar { padding: 9px 7px 3px; overflow: clip; white-space: pre; }
        .bar.offending, .bar.cited { box-shadow: 0 0 0 1px var(--tone); }
        .bar.unknown { border-style: dashed; border-right: 0; border-radius: 4px 0 0 4px; }
        .bar.failed { border-style: dotted; color: var(--muted); }
        .point {
          z-index: 3; min-width: 20px; padding: 0 5px; border-radius: 10px; transform: translate(-50%, -55%);
          background: var(--tone); color: var(--card); font: bold 11px/20px system-ui, sans-serif; text-align: center;
        }
        .legend span { display: inline-block; margin: 2px 8px 2px 0; padding: 0 8px; font-size: 12px; }

        .cycle { display: flex; flex-wrap: wrap; align-items: center; gap: 8px 24px; }
        .cycle ol { flex: 1 1 300px; margin: 0; padding-left: 24px; }
        .cycle li { margin: 8px 0; }
        .cycle li::marker, .cycle li b { color: var(--tone); font-weight: bold; }
        .node rect { fill: var(--page); stroke: var(--muted); }
        .node text { fill: var(--text); white-space: pre; }
        .node .title { font: bold 13px system-ui, sans-serif; }
        .edge { fill: var(--tone); font-size: 12px; }
        .edge path { fill: none; stroke: var(--tone); stroke-width: 2; }
        .edge.real-time path { stroke-dasharray: 6 4; }
        """;
}
