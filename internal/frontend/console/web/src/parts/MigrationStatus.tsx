import { allowed } from "../actions/action";
import { cancelMigration } from "../actions/migration";
import type { Group, Migration, MigrationResult } from "../api/types";
import { ActionButton } from "../ui/ActionButton";
import { Age } from "../ui/Age";
import { Card } from "../ui/Card";
import { Notice } from "../ui/Notice";
import { failureTitle, migrationProgress, migrationTitle } from "./guests";

function inProgress(group: Group, migration: Migration) {
  const { text, fraction } = migrationProgress(migration);
  const [cancel] = allowed([cancelMigration(group)]);
  return (
    <Card title={migrationTitle(migration)} aside={cancel && <ActionButton action={cancel} />}>
      <p>{text}</p>
      {fraction && <progress class="migration" aria-label="Memory sent" value={fraction} />}
    </Card>
  );
}

function notCompleted(last: MigrationResult) {
  return (
    <Notice tone={last.reboots ? "bad" : last.cancelled ? "idle" : "warn"}>
      <strong>{failureTitle(last)}</strong>
      {last.time && (
        <span class="muted">
          {" · "}
          <Age time={last.time} />
        </span>
      )}
      <p>Cause: {last.failure}</p>
      <p>
        {last.reboots
          ? "The virtual machine lost its memory, which means a reboot."
          : `The virtual machine stayed on ${last.from}.`}
      </p>
    </Notice>
  );
}

/** The migration of a group that is in progress, or else the last one if that did not succeed. */
export function MigrationStatus({ group }: { group: Group }) {
  const { migration, lastMigration: last } = group;
  if (migration) return inProgress(group, migration);
  if (!last?.failure) return null;
  // A group that has left that node since has moved in another way.
  return last.reboots || last.from === group.owner ? notCompleted(last) : null;
}
