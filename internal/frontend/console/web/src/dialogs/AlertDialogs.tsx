import { useSignal } from "@preact/signals";
import { api, byId, call } from "../api/client";
import type { Schemas } from "../api/types";
import { change } from "../state/change";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Checkbox } from "../ui/Checkbox";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { SelectField } from "../ui/SelectField";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { TextField } from "../ui/TextField";

type Receiver = Schemas["AlertReceiver"];
type Result = Schemas["AlertResult"];

export const receiverKinds = { mail: "Mail", webhook: "Webhook", script: "Script" };

export const webhookFormats: Record<Schemas["AlertFormat"] | "", string> = {
  "": "The event as JSON",
  slack: "Slack",
  teams: "Microsoft Teams",
  alertmanager: "Alertmanager",
};

const encryptions: Record<string, string> = {
  "": "TLS at port 465, and otherwise STARTTLS",
  starttls: "STARTTLS",
  tls: "TLS",
  none: "None",
};

const notShown = "It is a secret, so enter it again to save any change.";

/** Returns the fields of a mail receiver, and a function that reads them. */
function useMail(stored?: Schemas["AlertMail"]) {
  const [server, tls] = [useSignal(stored?.server ?? ""), useSignal(stored?.tls ?? "")];
  const [from, to] = [useSignal(stored?.from ?? ""), useSignal(stored?.to.join(", ") ?? "")];
  const [user, password] = [useSignal(stored?.user ?? ""), useSignal("")];
  const fields = (
    <>
      <TextField label="To" help="Separate addresses with commas." value={to} required />
      <TextField label="From" value={from} required />
      <TextField label="SMTP server" placeholder="mail.example.com:587" value={server} required />
      <SelectField label="Encryption" value={tls} options={encryptions} />
      <div class="pair">
        <TextField label="User" help="Optional." value={user} />
        <TextField
          label="Password"
          help={stored?.user && notShown}
          value={password}
          password
          autocomplete="new-password"
          required={user.value.trim() !== ""}
        />
      </div>
    </>
  );
  const read = (): Schemas["AlertMail"] => ({
    server: server.value.trim(),
    tls: tls.value,
    user: user.value.trim(),
    password: password.value,
    from: from.value.trim(),
    // A comma in a quoted name separates nothing.
    to: (to.value.match(/("[^"]*"|[^,;])+/g) ?? []).flatMap((address) => address.trim() || []),
  });
  return { fields, read };
}

interface Props {
  /** The receiver to change, unless it is new. */
  stored?: Receiver;
}

export function ReceiverDialog({ stored }: Props) {
  const name = useSignal(stored?.name ?? "");
  const kind = useSignal<Receiver["kind"]>(stored?.kind ?? "mail");
  const webhook = useSignal("");
  const format = useSignal<keyof typeof webhookFormats>(stored?.format ?? "");
  const script = useSignal(stored?.kind === "script" ? stored.target : "");
  const problemsOnly = useSignal(stored?.problemsOnly ?? true);
  const mail = useMail(stored?.mail);

  function destination(): Schemas["AlertSettings"] {
    if (kind.value === "mail") return { mail: mail.read() };
    if (kind.value === "script") return { script: script.value.trim() };
    return { webhook: webhook.value.trim(), format: format.value || undefined };
  }

  async function save() {
    const id = name.value.trim();
    // The name is sent in the path, where a misplaced URL or a dot would change the request.
    if (!/^[\w-]+$/.test(id)) throw new Error("A name has only letters, digits, - and _.");
    const others = stored ? [] : await call(api.GET("/alerts/receivers"));
    if (others.some((r) => r.name.toLowerCase() === id.toLowerCase())) {
      throw new Error(
        `There is a receiver ${id} already. Choose another name, or change that one.`,
      );
    }
    const body = { ...destination(), problemsOnly: problemsOnly.value };
    await change(api.PUT("/alerts/receivers/{id}", { ...byId(id), body }));
  }

  return (
    <FormDialog
      title={stored ? `Change ${stored.name}` : "Add a receiver"}
      confirm="Save"
      onSubmit={save}
    >
      {!stored && <TextField label="Name" value={name} required />}
      <SelectField label="Kind" value={kind} options={receiverKinds} />
      {kind.value === "mail" && mail.fields}
      {kind.value === "webhook" && (
        <>
          <TextField
            label="URL"
            help={stored?.kind === "webhook" ? notShown : "Only its host is shown afterwards."}
            placeholder={stored?.kind === "webhook" ? `${stored.target}/…` : "https://…"}
            value={webhook}
            required
          />
          <SelectField label="Format" value={format} options={webhookFormats} />
        </>
      )}
      {kind.value === "script" && (
        <TextField
          label="Program"
          help="Its absolute path, which must be the same on every node. It runs as root."
          value={script}
          required
        />
      )}
      <Checkbox checked={problemsOnly.value} onChange={(on) => (problemsOnly.value = on)}>
        Only problems and unplanned incidents, not every event
      </Checkbox>
    </FormDialog>
  );
}

export function RemoveReceiverDialog({ name }: { name: string }) {
  const remove = () => change(api.DELETE("/alerts/receivers/{id}", byId(name)));
  return (
    <FormDialog title={`Remove ${name}`} confirm="Remove" danger onSubmit={remove}>
      <p>It gets no further alerts, and the cluster forgets its secrets.</p>
    </FormDialog>
  );
}

const resultColumns: Column<Result>[] = [
  { title: "From node", cell: (r) => r.node },
  {
    title: "Result",
    cell: (r) => (
      <>
        <Status state={r.error ? "Failed" : "pass"} />
        {r.error && <small class="sentence lines">{r.error}</small>}
      </>
    ),
  },
];

function describeResults(results: Result[]) {
  const failed = results.filter((r) => r.error).length;
  return (
    <>
      <Notice tone={failed > 0 ? "warn" : "good"}>
        {failed > 0
          ? `The test has failed on ${failed} of ${results.length} nodes.`
          : "The receiver has accepted a test message from each node that is up."}
      </Notice>
      <Table label="Results" columns={resultColumns} rows={results} rowKey={(r) => r.node} />
    </>
  );
}

/** Sends the test when it opens. */
export function TestReceiverDialog({ name }: { name: string }) {
  const test = () => call(api.POST("/alerts/test", { body: { receiver: name } }));
  const loaded = useLoad(name, test, { once: true });
  return (
    <FormDialog title={`Test of ${name}`}>
      <section class="forecast" aria-live="polite">
        <Await loaded={loaded}>{describeResults}</Await>
      </section>
    </FormDialog>
  );
}
