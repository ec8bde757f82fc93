import { useState } from "preact/hooks";
import { getProperties, type Subject } from "../api/properties";
import type { Property } from "../api/types";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Checkbox } from "../ui/Checkbox";
import { FilterBox } from "../ui/FilterBox";
import { matches } from "../ui/text";
import { PropertyForm } from "./PropertyForm";
import { essentials, isUseful } from "./propertyRules";

interface Props {
  subject: Subject;
  /** The type of a resource. */
  type?: string;
  onSaved?: () => void;
}

/** The properties of an object as forms. */
export function Properties({ subject, type, onSaved }: Props) {
  const loaded = useLoad(JSON.stringify(subject), () => getProperties(subject));
  const [filter, setFilter] = useState("");
  const [all, setAll] = useState(false);
  const essential = (p: Property) => p.private && essentials[type ?? ""]?.includes(p.name);
  const visible = (p: Property) =>
    filter ? matches(filter, p.name, p.help) : all || essential(p) || isUseful(p);
  function saved() {
    loaded.reload();
    onSaved?.();
  }
  const shared = { subject, visible, onSaved: saved };
  return (
    <>
      <div class="row">
        <FilterBox label="Filter properties" value={filter} onInput={setFilter} />
        <Checkbox checked={all} onChange={setAll}>
          Show read-only and rarely used properties
        </Checkbox>
      </div>
      <Await loaded={loaded}>
        {(list) => (
          <>
            <PropertyForm
              {...shared}
              title={type ? `Properties of ${type}` : "Private properties"}
              scope="private"
              properties={list.filter((p) => p.private)}
            />
            <PropertyForm
              {...shared}
              title="Common properties"
              scope="common"
              properties={list.filter((p) => !p.private)}
            />
          </>
        )}
      </Await>
    </>
  );
}
