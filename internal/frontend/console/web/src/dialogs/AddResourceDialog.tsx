import { useSignal } from "@preact/signals";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Group, Values } from "../api/types";
import { NamePicker } from "../parts/NamePicker";
import { ParameterFields } from "../parts/ParameterFields";
import { withDerived } from "../parts/propertyRules";
import { TypeField } from "../parts/TypeField";
import { resources } from "../state/cluster";
import { FormDialog } from "../ui/FormDialog";
import { TextField } from "../ui/TextField";

export function AddResourceDialog({ group }: { group: Group }) {
  const name = useSignal("");
  const [{ type, values }, setResource] = useState({
    type: "Generic Application",
    values: {} as Values,
  });
  const [providers, setProviders] = useState<string[]>([]);
  const others = resources.each(group.resources).map((r) => r.name);

  function create() {
    const dependencies = providers.map((provider) => [provider]);
    const body = {
      name: name.value.trim(),
      type,
      group: group.id,
      private: withDerived(type, name.value, values),
      dependencies,
    };
    return call(api.POST("/resources", { body }));
  }

  return (
    <FormDialog title={`Add a resource to ${group.name}`} confirm="Add resource" onSubmit={create}>
      <TextField label="Name" help="The new resource is offline at first." value={name} required />
      <TypeField type={type} onChange={(type) => setResource({ type, values: {} })} />
      <ParameterFields
        key={type}
        type={type}
        values={values}
        onChange={(values) => setResource({ type, values })}
      />
      {others.length > 0 && (
        <NamePicker
          label="Depends on all of"
          names={others}
          chosen={providers}
          onChange={setProviders}
        />
      )}
    </FormDialog>
  );
}
