import { useSignal } from "@preact/signals";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Group, Values } from "../api/types";
import { NamePicker } from "../parts/NamePicker";
import { ParameterFields } from "../parts/ParameterFields";
import { TypeField } from "../parts/TypeField";
import { apply, groups, nodes } from "../state/cluster";
import { go, href } from "../state/route";
import { Checkbox } from "../ui/Checkbox";
import { FormDialog } from "../ui/FormDialog";
import { TextField } from "../ui/TextField";
import { roleResources } from "./role";

interface Props {
  /** Places the new group, and starts it if online is set. The dialog does not wait for that. */
  launch: (group: Group, online: boolean) => Promise<void>;
}

export function CreateRoleDialog({ launch }: Props) {
  const [name, address] = [useSignal(""), useSignal("")];
  const [device, mountPoint] = [useSignal(""), useSignal("")];
  const [{ type, values }, setMain] = useState({
    type: "Generic Application",
    values: {} as Values,
  });
  const [preferredOwners, setOwners] = useState<string[]>([]);
  const [online, setOnline] = useState(true);
  const [keepTrying, setKeepTrying] = useState(true);

  async function create() {
    const role = {
      name: name.value.trim(),
      address: address.value.trim(),
      device: device.value.trim(),
      mountPoint: mountPoint.value.trim(),
    };
    const resources = roleResources({ ...role, type, values, keepTrying });
    const body = { name: role.name, resources, preferredOwners };
    const group = await call(api.POST("/groups", { body }));
    if (!groups.get(group.id)) apply({ groups: [group] }, false); // its event may be on the way
    go(href("groups", group.id));
    void launch(group, online);
  }

  return (
    <FormDialog title="Create a role" confirm="Create role" onSubmit={create}>
      <TextField label="Name" value={name} required />
      <TypeField type={type} forRole onChange={(type) => setMain({ type, values: {} })} />
      {type && (
        <ParameterFields
          key={type}
          type={type}
          values={values}
          onChange={(values) => setMain({ type, values })}
        />
      )}
      <TextField
        label="IP address"
        help="Optional. An unused address for clients, which moves with the role. The prefix length defaults to that of its network."
        value={address}
      />
      <details>
        <summary>Shared disk</summary>
        <div class="pair">
          <TextField label="Device" placeholder="/dev/disk/by-id/…" value={device} />
          <TextField label="Mount point" placeholder="/srv/data" value={mountPoint} />
        </div>
      </details>
      <NamePicker
        label="Preferred owners"
        names={nodes.all.map((n) => n.name)}
        ordered
        chosen={preferredOwners}
        onChange={setOwners}
      />
      {type && (
        <Checkbox checked={keepTrying} onChange={setKeepTrying}>
          Keep trying to start it after failures
        </Checkbox>
      )}
      <Checkbox checked={online} onChange={setOnline}>
        Bring the role online
      </Checkbox>
    </FormDialog>
  );
}
