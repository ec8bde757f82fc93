import { useState } from "preact/hooks";
import { getProperties, type Subject } from "../api/properties";
import type { Property } from "../api/types";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Checkbox } from "../ui/Checkbox";
import { FilterBox } from "../ui/FilterBox";
import { matches } from "../ui/text";
import { PropertyForm } from "./PropertyForm";
import { sectionsOf, type Section } from "./propertySections";

interface Props {
  subject: Subject;
  /** The type of a resource. */
  type?: string;
  onSaved?: () => void;
}

/** The properties of an object as a form. */
export function Properties({ subject, type, onSaved }: Props) {
  const loaded = useLoad(JSON.stringify(subject), () => getProperties(subject));
  const [filter, setFilter] = useState("");
  const [all, setAll] = useState(false);
  const visible = (p: Property, section: Section) =>
    filter ? matches(filter, p.name, p.help, section.title) : all || !section.rare;
  function saved() {
    loaded.reload();
    onSaved?.();
  }
  return (
    <>
      <div class="row">
        <FilterBox label="Filter properties" value={filter} onInput={setFilter} />
        <Checkbox checked={all} onChange={setAll}>
          Show read-only and rarely used properties
        </Checkbox>
      </div>
      <Await loaded={loaded}>
        {({ data }) => (
          <PropertyForm
            subject={subject}
            sections={sectionsOf(subject, data, type)}
            visible={visible}
            onSaved={saved}
          />
        )}
      </Await>
    </>
  );
}
