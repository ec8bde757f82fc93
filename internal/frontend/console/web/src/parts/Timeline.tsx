import { History } from "lucide-preact";
import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { HistoryEntry } from "../api/types";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Empty } from "../ui/Empty";
import { matches } from "../ui/text";
import { day } from "../ui/time";
import { TimelineEntry } from "./TimelineEntry";

interface Props {
  /** The ID of the only group to show. */
  group?: string;
  /** The name of the only node to show. */
  node?: string;
  movesOnly?: boolean;
  filter?: string;
  /** Shows only this many entries, without details. */
  brief?: number;
}

const pageSize = 50;
/** The cluster keeps no more entries than this. */
const maxEntries = 1024;

/** The decisions of the cluster, newest first. */
export function Timeline({ group, node, movesOnly: moves, filter = "", brief }: Props) {
  const [shown, setShown] = useState(brief ?? pageSize);
  const limit = brief ?? (filter || shown > pageSize ? maxEntries : pageSize + 1);
  const query = { group, node, moves, limit };
  const loaded = useLoad(JSON.stringify(query), () =>
    call(api.GET("/history", { params: { query } })),
  );

  function list(all: HistoryEntry[]) {
    const found = all.filter((e) =>
      matches(filter, e.group, e.resource, e.node, e.what, e.cause, e.rule, e.event, e.account),
    );
    if (found.length === 0) {
      return (
        <Empty icon={History} title={filter ? "No entry matches" : "Nothing has happened yet"}>
          Each move and failover appears here with its reason.
        </Empty>
      );
    }
    return (
      <ol class="timeline">
        {found.slice(0, shown).map((e, i) => {
          const before = found[i - 1]?.time ?? (brief ? new Date() : undefined);
          return (
            <Fragment key={i}>
              {(!before || day(before) !== day(e.time)) && <li class="day">{day(e.time)}</li>}
              <TimelineEntry entry={e} brief={brief !== undefined} />
            </Fragment>
          );
        })}
        {found.length > shown && (
          <li class="day">
            <button type="button" onClick={() => setShown(shown + pageSize)}>
              Show older entries
            </button>
          </li>
        )}
      </ol>
    );
  }

  return <Await loaded={loaded}>{list}</Await>;
}
