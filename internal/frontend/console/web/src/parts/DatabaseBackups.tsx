import { RefreshCw } from "lucide-preact";
import { api, byId, call } from "../api/client";
import type { Schemas } from "../api/types";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Facts } from "../ui/Facts";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { bytes, count } from "../ui/text";
import { moment } from "../ui/time";

const columns: Column<Schemas["DatabaseBackup"]>[] = [
  { title: "Backup ended", cell: (b) => moment(b.ended) },
  {
    title: "Kind",
    cell: (b) => (
      <>
        {b.kind === "full" ? "Full" : "Incremental"}{" "}
        {(b.damaged || b.unusable) && <Tag tone="bad">Damaged</Tag>}{" "}
        {b.missingWal && <Tag tone="bad">Later WAL is missing</Tag>}
      </>
    ),
  },
  { title: "Data", cell: (b) => bytes(b.bytes) },
  { title: "Stored", class: "wide", cell: (b) => bytes(b.storedBytes) },
  { title: "Label", class: "wide", cell: (b) => b.label },
];

function factsOf(name: string, list: Schemas["DatabaseBackups"]) {
  const { repository, schedule, fullSchedule, keep = 0, backups } = list;
  if (!repository) {
    const command = <code>{`clusctl postgres backup set ${name} --repository PLACE`}</code>;
    return { Backups: <>Off. Turn them on with {command}</> };
  }
  return {
    Backups: `${count(backups.length, "backup")} in ${repository}`,
    Schedule: `${schedule}; full: ${fullSchedule}; keeps ${count(keep, "full backup")}`,
  };
}

/** Shows the backups of a database. Each load reads the repository, so events cause none. */
export function DatabaseBackups({ name }: { name: string }) {
  const load = () => call(api.GET("/postgresql/{id}/backups", byId(name)));
  const loaded = useLoad(name, load, { once: true });
  return (
    <Await loaded={loaded}>
      {(list) => (
        <>
          <div class="card-body stack">
            <Facts items={factsOf(name, list)} />
            <div>
              <ActionButton
                action={{
                  label: "Refresh backups",
                  icon: RefreshCw,
                  reads: true,
                  run: loaded.reload,
                }}
              />
            </div>
          </div>
          {list.backups.length > 0 && (
            <Table
              label={`Backups of ${name}`}
              columns={columns}
              rows={list.backups.toReversed()}
              rowKey={(b) => b.stanza + b.label}
            />
          )}
        </>
      )}
    </Await>
  );
}
