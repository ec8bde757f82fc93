import { useSignal } from "@preact/signals";
import { useState } from "preact/hooks";
import { api } from "../api/client";
import type { Values } from "../api/types";
import { CloneFields, type CloneSettings } from "../parts/CloneFields";
import { ParameterFields } from "../parts/ParameterFields";
import { withDerived } from "../parts/propertyRules";
import { TypeField } from "../parts/TypeField";
import { change } from "../state/change";
import { Checkbox } from "../ui/Checkbox";
import { FormDialog } from "../ui/FormDialog";
import { TextField } from "../ui/TextField";

export function CreateCloneDialog() {
  const name = useSignal("");
  const [type, setType] = useState("Generic Application");
  const [values, setValues] = useState<Values>({});
  const [promotable, setPromotable] = useState(false);
  const [settings, setSettings] = useState<CloneSettings>({});

  function chooseType(chosen: string) {
    setType(chosen);
    setValues({});
  }

  function create() {
    const promotedMax = promotable ? 1 : 0;
    const body = {
      ...settings,
      name: name.value.trim(),
      type,
      promotedMax,
      private: withDerived(type, name.value, values),
    };
    return change(api.POST("/clones", { body }));
  }

  return (
    <FormDialog title="Create a clone" confirm="Create clone" onSubmit={create}>
      <TextField label="Name" help="The new clone is offline at first." value={name} required />
      <TypeField type={type} onChange={chooseType} />
      <Checkbox checked={promotable} onChange={setPromotable}>
        One instance is the primary. The type must support that.
      </Checkbox>
      <ParameterFields key={type} type={type} values={values} onChange={setValues} />
      <CloneFields edits={settings} onChange={setSettings} />
    </FormDialog>
  );
}
