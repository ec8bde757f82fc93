import { backupActions } from "../actions/databaseBackups";
import { api, byId, call } from "../api/client";
import type { Schemas } from "../api/types";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Facts } from "../ui/Facts";
import { Menu } from "../ui/Menu";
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

function factsOf(list: Schemas["DatabaseBackups"]) {
  const { repository, schedule, fullSchedule, keep = 0, backups } = list;
  if (!repository) return { Backups: "Off. A deleted table cannot be restored." };
  return {
    Backups: `${count(backups.length, "backup")} in ${repository}`,
    Schedule: `${schedule}; full: ${fullSchedule}; keeps ${count(keep, "full backup")}`,
  };
}

function describe(name: string, list: Schemas["DatabaseBackups"]) {
  return (
    <>
      <div class="card-body">
        <Facts items={factsOf(list)} />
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
  );
}

/**
 * The backups of a database with their actions, for a flush card. Each load reads the repository,
 * so events cause none.
 */
export function DatabaseBackups({ name }: { name: string }) {
  const load = () => call(api.GET("/postgresql/{id}/backups", byId(name)));
  const loaded = useLoad(name, load, { once: true });
  const actions = backupActions(name, loaded);
  return (
    <>
      <Await loaded={loaded}>{(list) => describe(name, list)}</Await>
      <div class="card-body row">
        {actions.map((a) => a.main && <ActionButton key={a.label} action={a} />)}
        <Menu label="More backup actions" actions={actions.filter((a) => !a.main)} />
      </div>
    </>
  );
}
