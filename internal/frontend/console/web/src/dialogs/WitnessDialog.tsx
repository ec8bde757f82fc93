import { useSignal } from "@preact/signals";
import { api, call, ifMatch } from "../api/client";
import type { Schemas } from "../api/types";
import { WitnessFindings } from "../parts/WitnessFindings";
import { change } from "../state/change";
import { openDialog } from "../state/dialog";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { SelectField } from "../ui/SelectField";
import { TextField } from "../ui/TextField";

interface Store {
  title: string;
  kind: Schemas["NewWitness"]["kind"];
  /** Recognises a stored location of this kind. */
  prefix: RegExp;
  help: string;
  /** The labels of the credentials that it needs. */
  account?: string;
  secret?: string;
}

const stores: Record<"smb" | "directory" | "disk" | "azure" | "s3", Store> = {
  smb: {
    title: "SMB share",
    kind: "share",
    prefix: /^(\\\\|\/\/|smb:)/i,
    help: "A share outside the cluster, as \\\\SERVER\\SHARE.",
    account: "User",
    secret: "Password",
  },
  directory: {
    title: "Mounted directory",
    kind: "share",
    prefix: /^\//,
    help: "A subdirectory of a shared file system that every node has mounted.",
  },
  disk: {
    title: "Shared disk",
    kind: "disk",
    prefix: /^/,
    help: "An empty device, as /dev/disk/by-id/NAME.",
  },
  azure: {
    title: "Azure storage",
    kind: "cloud",
    prefix: /^http/i,
    help: "Such as https://ACCOUNT.blob.core.windows.net.",
    secret: "Account key or shared access signature",
  },
  s3: {
    title: "S3 bucket",
    kind: "cloud",
    prefix: /^s3:/i,
    help: "Such as s3://BUCKET?region=REGION. Add &endpoint=URL for a server other than Amazon's.",
    account: "Access key ID",
    secret: "Secret key",
  },
};

type StoreName = keyof typeof stores;
const names = Object.keys(stores) as StoreName[];
const titles = Object.fromEntries(names.map((n) => [n, stores[n].title])) as Record<
  StoreName,
  string
>;

interface Props {
  current: Schemas["Witness"];
  etag?: string;
}

function confirm(
  { current, etag }: Props,
  store: Schemas["NewWitness"],
  test: Schemas["WitnessResult"],
) {
  // The timing changes only if the user has been told so.
  const body = { ...store, adjustTiming: Boolean(test.timing) };
  const save = () => change(api.PUT("/quorum/witness", { ...ifMatch(etag), body }));
  openDialog(
    <FormDialog title="Confirm the witness" confirm="Use as witness" onSubmit={save}>
      <p>
        The witness would be <code>{store.location}</code>.
      </p>
      {current.location && current.location !== store.location && (
        <p>
          It replaces <code>{current.location}</code>.
        </p>
      )}
      <WitnessFindings of={test} />
      {test.timing && <Notice tone="warn">The timing would change too: {test.timing}</Notice>}
      <Notice tone="warn">
        Never restore the store from a backup or a snapshot. Groups could then run twice.
      </Notice>
    </FormDialog>,
  );
}

/** Asks for a store, has the nodes test it, and then offers to make it the witness. */
export function WitnessDialog({ current, etag }: Props) {
  const present = names.find(
    (n) => stores[n].kind === current.kind && stores[n].prefix.test(current.location ?? ""),
  );
  const name = useSignal(present ?? "smb");
  const location = useSignal((present && current.location) ?? "");
  const [account, secret] = [useSignal(current.account ?? ""), useSignal("")];
  const store = stores[name.value];

  async function test() {
    const body = {
      kind: store.kind,
      location: location.value.trim(),
      account: store.account && account.value.trim(),
      secret: store.secret && secret.value,
      adjustTiming: true,
    };
    const params = { query: { dryRun: true } };
    confirm({ current, etag }, body, await call(api.PUT("/quorum/witness", { params, body })));
  }

  return (
    <FormDialog
      title={current.kind === "none" ? "Set a witness" : "Change the witness"}
      confirm="Test the store"
      onSubmit={test}
    >
      <SelectField
        label="Kind"
        help="The store must not depend on a node of this cluster."
        value={name}
        options={titles}
      />
      <TextField label="Location" help={store.help} value={location} required />
      {store.account && <TextField label={store.account} value={account} required />}
      {store.secret && (
        <TextField
          label={store.secret}
          help="The cluster stores it encrypted, and never shows it."
          value={secret}
          autocomplete="new-password"
          password
          required
        />
      )}
    </FormDialog>
  );
}
