import { api, byId, call } from "../api/client";
import type { Schemas } from "../api/types";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { Table, type Column } from "../ui/Table";
import { count } from "../ui/text";
import { moment } from "../ui/time";

type State = Schemas["DatabaseState"];

function describeEnd({ present, ended, endedBy, directories }: State) {
  if (present) return "Not yet";
  if (ended) return `${moment(ended)} by ${endedBy}`;
  const written = directories?.[0]?.written;
  return written ? `About ${moment(written)}` : "Unknown";
}

function describeDirectory({ node, complete, fault }: Schemas["KeptDirectory"]) {
  return complete ? node : `${node} (${fault ?? "may lack commits"})`;
}

const columns: Column<State>[] = [
  { title: "State", cell: (s) => <code>{s.id}</code> },
  { title: "Version", cell: (s) => s.major ?? "" },
  { title: "Ended", cell: describeEnd, sort: (s) => (s.present ? "now" : (s.ended ?? "")) },
  { title: "Directories", cell: (s) => s.directories?.map(describeDirectory).join(", ") },
  {
    title: "Backups",
    cell: (s) => s.earliest && `${count(s.backups ?? 0, "backup")} since ${moment(s.earliest)}`,
  },
];

/** Lists what is left of each state of a database. It asks every node and the repository once. */
export function HistoryDialog({ name }: { name: string }) {
  const load = () => call(api.GET("/postgresql/{id}/history", byId(name)));
  const loaded = useLoad(name, load, { once: true });
  return (
    <FormDialog title={`States of ${name}`}>
      <Await loaded={loaded}>
        {({ states, notes }) => (
          <>
            <Table
              label={`States of ${name}`}
              columns={columns}
              rows={states.toReversed()}
              rowKey={(s) => s.id}
            />
            {notes?.map((note) => (
              <Notice key={note} tone="warn">
                {note}
              </Notice>
            ))}
          </>
        )}
      </Await>
      <p>
        Return to a directory with <code>clusctl postgres undo --state</code>, and to backups with{" "}
        <code>clusctl postgres restore --in-place --state</code>.
      </p>
    </FormDialog>
  );
}
