import type { Clone } from "../api/types";
import { Status } from "../ui/Status";
import { Tag } from "../ui/Tag";
import { bytes } from "../ui/text";

type Instance = Clone["instances"][number];

/** What an instance of a PostgreSQL clone says of itself. */
export function DatabaseState({ instance: { database, behind } }: { instance: Instance }) {
  if (!database) return null;
  const { state, detail, synchronous, alone, strict, pendingRestart, kept, findings } = database;
  return (
    <>
      <Status state={state} /> {synchronous && <Tag tone="good">Synchronous</Tag>}
      {behind && <Tag tone="warn">Not synchronous</Tag>}
      {alone && strict && <Tag tone="bad">Commits wait</Tag>}
      {alone && !strict && <Tag tone="warn">No synchronous standby</Tag>}{" "}
      {pendingRestart && <Tag>Restart pending</Tag>}
      {detail && <small>{detail}</small>}
      {kept && <small>Keeps {kept}, which may hold commits that exist nowhere else</small>}
      {findings?.map((f) => (
        <small key={f.kind} title={f.advice}>
          {f.detail}
        </small>
      ))}
    </>
  );
}

/** Returns the lag with a unit, as clusctl shows it. It is known only while a standby streams. */
export function lagOf({ database }: Instance) {
  return database?.state === "streaming" ? bytes(database.lagBytes ?? 0) : "";
}
