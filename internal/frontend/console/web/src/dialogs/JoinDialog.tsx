import { useSignal } from "@preact/signals";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Schemas } from "../api/types";
import { nodes } from "../state/cluster";
import { closeDialog, openDialog } from "../state/dialog";
import { runTask } from "../state/tasks";
import { useLoad } from "../state/useLoad";
import { CopyText } from "../ui/CopyText";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { TextField } from "../ui/TextField";
import { moment, now } from "../ui/time";

type Token = Schemas["JoinToken"];

const titleOf = (witness?: boolean) => (witness ? "Add a witness machine" : "Add a node");

function revokeAll() {
  closeDialog();
  void runTask({
    title: "Revoke all join tokens",
    request: () => call(api.DELETE("/join-tokens")),
  });
}

function Waiting({ token }: { token: Token }) {
  if (Date.parse(token.expires) < now.value)
    return <Notice tone="warn">The token has expired. Create another.</Notice>;
  return (
    <>
      <Notice tone="busy">
        Waiting for the machine. The token expires on {moment(token.expires)}.
      </Notice>
      <p>
        <button type="button" class="link" onClick={revokeAll}>
          Revoke all join tokens
        </button>
      </p>
    </>
  );
}

function Arrival({ name, up }: { name?: string; up: boolean }) {
  return up ? (
    <Notice tone="good">{name} has joined, and is up.</Notice>
  ) : (
    <Notice tone="busy">{name} has joined. Waiting for its service to start.</Notice>
  );
}

function NewNodes({ token }: { token: Token }) {
  const [known] = useState(() => nodes.all.map((n) => n.id));
  const added = nodes.all.filter((n) => !known.includes(n.id));
  if (added.length === 0) return <Waiting token={token} />;
  return (
    <>
      {added.map((n) => (
        <Arrival key={n.id} name={n.name} up={n.state === "Up"} />
      ))}
    </>
  );
}

function NewWitness({ token }: { token: Token }) {
  const { data } = useLoad("witness", () => call(api.GET("/quorum/witness")));
  return data?.kind === "machine" ? (
    <Arrival name={data.location} up={data.healthy} />
  ) : (
    <Waiting token={token} />
  );
}

function CommandDialog({ token, witness }: { token: Token; witness?: boolean }) {
  return (
    <FormDialog title={titleOf(witness)}>
      <p>Run this as root on the new machine. The token is shown only here.</p>
      <CopyText label="command" text={witness ? token.witnessCommand : token.command} />
      <p>
        {witness
          ? "Press Ctrl-C once it has joined. "
          : "Set fence.watchdog and http.port in its configuration file. "}
        Then run <code>systemctl enable --now clusd</code> there.
      </p>
      <div class="stack" aria-live="polite">
        {witness ? <NewWitness token={token} /> : <NewNodes token={token} />}
      </div>
    </FormDialog>
  );
}

/** Creates a join token, shows the command that uses it, and follows the machine's arrival. */
export function JoinDialog({ witness }: { witness?: boolean }) {
  const [name, address] = [useSignal(""), useSignal("")];
  async function create() {
    const body = { node: name.value.trim(), address: address.value.trim() };
    const token = await call(api.POST("/join-tokens", { body }));
    openDialog(<CommandDialog token={token} witness={witness} />);
  }
  return (
    <FormDialog title={titleOf(witness)} confirm="Show the command" onSubmit={create}>
      <p>Install clusd on the new machine. It then joins with one command.</p>
      <TextField label="Name" value={name} required={address.value !== ""} />
      <TextField
        label="IPv4 address"
        help="Leave both empty if the machine already has its configuration file."
        value={address}
        required={name.value !== ""}
      />
      <Notice tone="warn">
        Keep the command secret. Its token admits one machine, which can receive the cluster's
        database and keys.
      </Notice>
    </FormDialog>
  );
}
