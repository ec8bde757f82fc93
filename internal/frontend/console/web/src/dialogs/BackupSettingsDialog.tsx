import { useSignal } from "@preact/signals";
import { api, call } from "../api/client";
import type { Schemas } from "../api/types";
import { nodes } from "../state/cluster";
import { Checkbox } from "../ui/Checkbox";
import { Field } from "../ui/Field";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { TextField } from "../ui/TextField";

interface Props {
  name: string;
  /** The present settings, unless the repository could not be read. */
  stored?: Schemas["DatabaseBackups"];
  onSaved: () => void;
}

const secret = { password: true, autocomplete: "new-password" };

/** Returns the fields of a repository in S3, and a function that reads them. */
function useS3() {
  const [endpoint, region, ca] = [useSignal(""), useSignal(""), useSignal("")];
  const [accessKey, secretKey] = [useSignal(""), useSignal("")];
  const fields = (
    <>
      <div class="pair">
        <TextField label="Endpoint" placeholder="https://HOST[:PORT]" value={endpoint} />
        <TextField label="Region" help="Optional." value={region} />
      </div>
      <div class="pair">
        <TextField label="Access key" value={accessKey} />
        <TextField label="Secret key" value={secretKey} {...secret} />
      </div>
      <Field label="Certificate authority" help="Optional. In PEM, if the nodes do not trust it.">
        {(control) => (
          <textarea
            {...control}
            rows={2}
            spellcheck={false}
            value={ca.value}
            onInput={(e) => (ca.value = e.currentTarget.value)}
          />
        )}
      </Field>
    </>
  );
  const read = () => ({
    endpoint: endpoint.value.trim(),
    region: region.value.trim(),
    accessKey: accessKey.value.trim(),
    secretKey: secretKey.value.trim(),
    ca: ca.value.trim(),
  });
  return { fields, read };
}

/** Sends only what the user has changed, because a repository is tested on every node. */
export function BackupSettingsDialog({ name, stored, onSaved }: Props) {
  const location = useSignal(stored?.repository ?? "");
  const schedule = useSignal(stored?.schedule ?? "");
  const fullSchedule = useSignal(stored?.fullSchedule ?? "");
  const keep = useSignal(String(stored?.keep ?? ""));
  const keepTime = useSignal(stored?.keepTime ?? "");
  const [passphrase, repeated] = [useSignal(""), useSignal("")];
  const force = useSignal(false);
  const s3 = useS3();

  const place = location.value.trim();
  const inS3 = place.startsWith("s3://");
  const moved = place !== stored?.repository;
  const isFirst = stored !== undefined && !stored.repository;

  async function save() {
    if (moved && passphrase.value !== repeated.value) throw new Error("The passphrases differ.");
    if (!/^\d*$/.test(keep.value.trim())) throw new Error("The backups to keep must be a number.");
    const changed = (text: string, old?: string) => (text.trim() === old ? "" : text.trim());
    const body = {
      repository: {
        ...(inS3 ? s3.read() : {}),
        ...(moved ? { location: place, passphrase: passphrase.value } : {}),
      },
      schedule: changed(schedule.value, stored?.schedule),
      fullSchedule: changed(fullSchedule.value, stored?.fullSchedule),
      keep: keep.value.trim() ? Number(keep.value) : undefined,
      keepTime: changed(keepTime.value, stored?.keepTime),
    };
    const params = { path: { id: name }, query: force.value ? { force: true } : {} };
    await call(api.PATCH("/postgresql/{id}/backups", { params, body }));
    onSaved();
  }

  return (
    <FormDialog title={`Backups of ${name}`} confirm="Save" onSubmit={save}>
      <TextField
        label="Repository"
        help="A directory that all nodes share and the database's account may write, or s3://BUCKET/PATH. Every node tests it before anything is saved."
        placeholder={isFirst ? "/mnt/backups/shop" : undefined}
        value={location}
        required={isFirst}
      />
      {inS3 && s3.fields}
      <div class="pair">
        <TextField
          label="Schedule"
          help="An interval such as 6h, or a time in UTC such as 02:30."
          placeholder={isFirst ? "24h" : undefined}
          value={schedule}
        />
        <TextField
          label="Full backups"
          help="When a backup copies all data, such as 7d or Sun 02:30."
          placeholder={isFirst ? "7d" : undefined}
          value={fullSchedule}
        />
      </div>
      <div class="pair">
        <TextField
          label="Full backups to keep"
          help="Older backups are deleted."
          placeholder={isFirst ? "2" : undefined}
          value={keep}
        />
        <TextField
          label="Time to keep"
          help="How far back a restore must reach, such as 30d, or off."
          placeholder={isFirst ? "off" : undefined}
          value={keepTime}
        />
      </div>
      {moved && (
        <details>
          <summary>Encryption</summary>
          <div class="stack">
            <TextField
              label="Passphrase"
              help="Keep a copy outside the cluster. Nothing can be restored without it."
              value={passphrase}
              {...secret}
            />
            <TextField label="Repeat the passphrase" value={repeated} {...secret} />
          </div>
        </details>
      )}
      {nodes.all.some((n) => n.state === "Down") && (
        <Checkbox checked={force.value} onChange={(on) => (force.value = on)}>
          Leave the nodes that are down out of the test
        </Checkbox>
      )}
      {!isFirst && <Notice tone="idle">A field that is empty keeps its present value.</Notice>}
    </FormDialog>
  );
}
