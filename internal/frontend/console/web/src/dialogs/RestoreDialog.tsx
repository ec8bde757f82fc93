import { useSignal } from "@preact/signals";
import { api, call } from "../api/client";
import type { Schemas } from "../api/types";
import { openDialog } from "../state/dialog";
import { Checkbox } from "../ui/Checkbox";
import { Field } from "../ui/Field";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { SelectField } from "../ui/SelectField";
import { TextField } from "../ui/TextField";
import { moment } from "../ui/time";

type Request = Schemas["DatabaseReplacement"];

interface Props {
  name: string;
  /** Begins the restore. The dialog does not wait for it. */
  restore: (request: Request) => void;
}

const targets = { end: "The end of the archive", time: "A point in time" };

function Confirmation({
  name,
  restore,
  request,
  plan,
}: Props & { request: Request; plan: Schemas["DatabaseReplaced"] }) {
  const typed = useSignal("");
  return (
    <FormDialog
      title={`Replace the data of ${name}`}
      confirm="Restore"
      danger
      disabled={typed.value.trim().toLowerCase() !== name.toLowerCase()}
      onSubmit={() => restore({ ...request, basis: plan.basis })}
    >
      <Notice tone="warn">
        The database serves no clients during the restore.{" "}
        {request.time
          ? `All commits after ${moment(request.time)} leave the database.`
          : "Commits that the archive lacks leave the database."}
      </Notice>
      <p class="sentence">{plan.detail}.</p>
      {plan.notes?.map((note) => (
        <Notice key={note} tone="warn">
          {note}
        </Notice>
      ))}
      <p>
        If the restore fails, the present data serves again. Every node keeps that data for{" "}
        <code>clusctl postgres undo</code>.
      </p>
      <TextField label={`Type "${name}" to confirm`} value={typed} autofocus />
    </FormDialog>
  );
}

/** Chooses the target of a restore in place. The cluster checks it before the user confirms. */
export function RestoreDialog({ name, restore, earliest }: Props & { earliest: string }) {
  const target = useSignal<keyof typeof targets>("end");
  const local = useSignal("");
  const force = useSignal(false);
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;

  async function check() {
    const request =
      target.value === "time"
        ? { time: new Date(local.value).toISOString() }
        : { force: force.value };
    const params = { path: { id: name } };
    const body = { ...request, check: true };
    const plan = await call(api.POST("/postgresql/{id}/restore", { params, body }));
    openDialog(<Confirmation name={name} restore={restore} request={request} plan={plan} />);
  }

  return (
    <FormDialog title={`Restore ${name}`} confirm="Continue" onSubmit={check}>
      <p>The database keeps its address and settings, and takes its data from its backups.</p>
      <SelectField label="Restore to" value={target} options={targets} />
      {target.value === "time" ? (
        <Field label="Time" help={`In the time zone ${zone}. The earliest is ${moment(earliest)}.`}>
          {(control) => (
            <input
              {...control}
              type="datetime-local"
              step={1}
              required
              defaultValue={local.value}
              onInput={(e) => (local.value = e.currentTarget.value)}
            />
          )}
        </Field>
      ) : (
        <Checkbox checked={force.value} onChange={(on) => (force.value = on)}>
          Restore even if the archive lacks the newest commits
        </Checkbox>
      )}
    </FormDialog>
  );
}
