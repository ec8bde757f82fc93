import type { Clone } from "../api/types";
import { Status } from "../ui/Status";
import { Tag } from "../ui/Tag";

type Instance = Clone["instances"][number];

/** What an instance of a PostgreSQL clone says of itself. */
export function DatabaseState({ instance: { database, behind } }: { instance: Instance }) {
  if (!database) return null;
  const { state, detail, synchronous, alone, strict, pendingRestart, kept } = database;
  return (
    <>
      <Status state={state} /> {synchronous && <Tag tone="good">Synchronous</Tag>}
      {behind && <Tag tone="warn">Not synchronous</Tag>}
      {alone && strict && <Tag tone="bad">Commits wait</Tag>}
      {alone && !strict && <Tag tone="warn">No synchronous standby</Tag>}{" "}
      {pendingRestart && <Tag>Restart pending</Tag>}
      {detail && <small>{detail}</small>}
      {kept && <small>Keeps {kept}, which may hold commits that exist nowhere else</small>}
    </>
  );
}

/** Returns the lag with a unit, as clusctl shows it. It is known only while a standby streams. */
export function lagOf({ database }: Instance) {
  if (database?.state !== "streaming") return "";
  const units = ["B", "KiB", "MiB", "GiB"];
  let n = database.lagBytes ?? 0;
  for (; n >= 10 * 1024 && units.length > 1; units.shift()) n = Math.floor(n / 1024);
  return `${n} ${units[0]}`;
}
