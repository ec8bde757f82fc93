import { RefreshCw, SearchX } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Schemas } from "../api/types";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { FilterBox } from "../ui/FilterBox";
import { Table, type Column } from "../ui/Table";
import { clock, moment } from "../ui/time";
import { MissingNodes } from "./MissingNodes";

interface Log<E> {
  entries: E[];
  more: boolean;
  missing: Schemas["MissingNode"][];
}

interface Props<E> {
  label: string;
  columns: Column<E>[];
  /** Controls for more filters, and a text that changes with them. */
  children: ComponentChildren;
  filters: string;
  read: (query: { text?: string; until?: string; limit: number }) => Promise<Log<E>>;
}

const limit = 500;
/** A search asks all nodes, so it waits until the typing has paused this long. */
const typingMs = 400;

const timeColumn: Column<{ time: string }> = {
  title: "Time",
  cell: ({ time }) => (
    <time dateTime={time} title={moment(time)}>
      <span class="wide">{new Date(time).toLocaleDateString()} </span>
      {clock(time)}
    </time>
  ),
};

/** Searches a log. The entries stay in place while the user reads them. */
export function LogView<E extends { time: string }>({
  label,
  columns,
  children,
  filters,
  read,
}: Props<E>) {
  const [typed, setTyped] = useState("");
  const [text, setText] = useState("");
  const [older, setOlder] = useState<{ search: string; until?: string }>();
  useEffect(() => {
    const timer = setTimeout(() => setText(typed.trim()), typingMs);
    return () => clearTimeout(timer);
  }, [typed]);
  const search = JSON.stringify([text, filters]);
  const until = older?.search === search ? older.until : undefined;
  const loaded = useLoad(search + until, () => read({ text: text || undefined, until, limit }), {
    once: true,
  });
  const showNewest = () => (until ? setOlder(undefined) : loaded.reload());

  const list = ({ entries, more, missing }: Log<E>) => (
    <div class="stack log">
      <MissingNodes missing={missing} />
      <Card flush>
        {entries.length === 0 ? (
          <Empty icon={SearchX} title="No entry matches" />
        ) : (
          <Table<E>
            label={label}
            columns={[timeColumn, ...columns]}
            rows={entries}
            rowKey={(e) => String(entries.indexOf(e))}
          />
        )}
      </Card>
      {more && (
        <p>
          <button type="button" onClick={() => setOlder({ search, until: entries.at(-1)?.time })}>
            Show older entries
          </button>
        </p>
      )}
    </div>
  );

  return (
    <>
      <div class="row">
        <FilterBox label="Search the log" value={typed} onInput={setTyped} />
        {children}
        <span class="grow" />
        <ActionButton action={{ label: "Show newest", icon: RefreshCw, run: showNewest }} />
      </div>
      <Await loaded={loaded}>{list}</Await>
    </>
  );
}
