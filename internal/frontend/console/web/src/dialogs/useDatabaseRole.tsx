import { useSignal, type Signal } from "@preact/signals";
import { api } from "../api/client";
import type { components } from "../api/schema";
import { NamePicker } from "../parts/NamePicker";
import { change } from "../state/change";
import { nodes } from "../state/cluster";
import { openDialog } from "../state/dialog";
import { go, href } from "../state/route";
import { Checkbox } from "../ui/Checkbox";
import { Field } from "../ui/Field";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { TextField } from "../ui/TextField";
import type { RoleForm } from "./roleForm";

function Created({ database }: { database: components["schemas"]["CreatedDatabase"] }) {
  const { name, command, password, unconfirmed, warning } = database;
  return (
    <FormDialog title={`${name} is starting`}>
      <p>Once it has a primary, connect with:</p>
      <pre class="excerpt" tabIndex={0}>
        {command}
      </pre>
      {password && <Notice tone="warn">Save the password. It is shown only here.</Notice>}
      <p>It has no backups until you choose “Set up backups” on its page.</p>
      {warning && <Notice tone="warn">{warning}</Notice>}
      {unconfirmed && (
        <Notice tone="warn">
          The directory has belonged to a replicated database, and another node may have newer data.
          To make it the primary anyway, run{" "}
          <code>{`clusctl clone promote ${name} ${unconfirmed}`}</code>.
        </Notice>
      )}
    </FormDialog>
  );
}

/** The form of a PostgreSQL database. */
export function useDatabaseRole(name: string, address: Signal<string>): RoleForm {
  const [allow, adopt] = [useSignal(""), useSignal("")];
  const port = useSignal("");
  const chosen = useSignal<string[]>([]);
  const strict = useSignal(false);
  const emptyUnlogged = useSignal(false);

  async function create() {
    const body = {
      name,
      address: address.value.trim(),
      port: port.value ? Number(port.value) : undefined,
      nodes: chosen.value,
      allow: allow.value.split(/[\s,]+/).filter(Boolean),
      adopt: adopt.value.trim(),
      emptyUnlogged: emptyUnlogged.value,
      durability: strict.value ? ("strict" as const) : undefined,
    };
    const database = await change(api.POST("/postgresql", { body }));
    go(href("applications", database.name));
    openDialog(<Created database={database} />);
  }

  const fields = (
    <>
      <TextField
        label="IP address"
        help="An unused address for clients, which follows the primary."
        value={address}
        required
      />
      <Field label="Port" help="Optional. Databases that share a node need different ports.">
        {(control) => (
          <input
            {...control}
            type="number"
            min={1}
            max={65535}
            placeholder="5432"
            value={port.value}
            onInput={(e) => (port.value = e.currentTarget.value)}
          />
        )}
      </Field>
      <NamePicker
        label="Only on these nodes (none means all)"
        names={nodes.all.map((n) => n.name)}
        chosen={chosen.value}
        onChange={(names) => (chosen.value = names)}
      />
      <TextField
        label="Allowed networks"
        help="Optional. Where clients may log on from. A new database admits the network of the address."
        placeholder="192.0.2.0/24, 198.51.100.0/24"
        value={allow}
      />
      <TextField
        label="Adopt"
        help="Optional. The data directory of a stopped server, which becomes the database."
        placeholder="NODE:DIRECTORY"
        value={adopt}
      />
      {adopt.value && (
        <Checkbox checked={emptyUnlogged.value} onChange={(on) => (emptyUnlogged.value = on)}>
          Accept that its unlogged tables are emptied
        </Checkbox>
      )}
      <Checkbox checked={strict.value} onChange={(on) => (strict.value = on)}>
        Strict durability: commits wait while no standby is left
      </Checkbox>
    </>
  );
  return { fields, confirm: "Create database", create };
}
