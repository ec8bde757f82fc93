import { useState } from "preact/hooks";
import { api, byId, call } from "../api/client";
import type { Offer } from "../api/offers";
import type { Property, Values } from "../api/types";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { ListedProperty, listings } from "./ListedProperty";
import { PropertyField } from "./PropertyField";
import { essentials, fromText, isDerived, toText } from "./propertyRules";

interface Props {
  type: string;
  /** Only the properties that the user has set. */
  values: Values;
  onChange: (values: Values) => void;
  /** Gets the entry that the user has chosen from the nodes' list, or undefined for a typed one. */
  onChoose?: (offer?: Offer) => void;
}

/** For a type without known essentials, this many properties are shown at once. */
const firstFields = 4;

/** The labels of the property Name, because each dialog has a field "Name" of its own. */
const nameLabels: Record<string, string> = {
  Container: "Container name",
  "Network Name": "NetBIOS name",
  "Distributed Network Name": "NetBIOS name",
  "File Server": "NetBIOS name",
};

const derived = { required: false, help: "Optional. By default it follows from the name above." };

/** Examples for the help of properties, by type and name. */
const examples: Record<string, string> = {
  "Container Options": "--publish=192.0.2.82:8080:80 or --volume=/srv/app:/data",
  "Container HealthCheck": "192.0.2.82:8080",
  "Generic Service HealthCheck": "http://127.0.0.1/",
  "Generic Application HealthCheck": "http://127.0.0.1:8080/",
};

function describe(type: string, p: Property): Property {
  const example = examples[`${type} ${p.name}`];
  if (example) return { ...p, help: `${p.help}. Example: ${example}` };
  return isDerived(type, p.name) ? { ...p, ...derived } : p;
}

/** The private properties of a new resource that have an effect. */
export function ParameterFields({ type, values, onChange, onChoose }: Props) {
  const loaded = useLoad(type, () => call(api.GET("/resource-types/{id}/parameters", byId(type))));
  // The texts are kept as typed, because the value of a list drops empty lines.
  const [texts, setTexts] = useState<ReadonlyMap<string, string>>(new Map());
  const names = essentials[type];

  function field(p: Property) {
    function onInput(text: string) {
      const { [p.name]: _, ...others } = values;
      setTexts(new Map(texts).set(p.name, text));
      onChange(text === "" ? others : { ...others, [p.name]: fromText(p, text) });
    }
    const text = texts.get(p.name) ?? toText(p.default);
    const listing = listings[type];
    if (listing?.property === p.name) {
      const choose = (text: string, offer?: Offer) => {
        onInput(text);
        onChoose?.(offer);
      };
      return (
        <ListedProperty key={p.name} listing={listing} property={p} text={text} onInput={choose} />
      );
    }
    const required = p.required || p.name === names?.[0];
    const label = p.name === "Name" ? (nameLabels[type] ?? "Parameter Name") : p.name;
    return (
      <PropertyField
        key={p.name}
        property={p}
        label={label}
        text={text}
        required={required}
        onInput={onInput}
      />
    );
  }

  function fields(list: Property[]) {
    const writable = list
      .filter((p) => !p.readOnly && !p.warning && p.type !== "binary")
      .map((p) => describe(type, p));
    const usual =
      names?.flatMap((name) => writable.filter((p) => p.name === name)) ??
      writable.slice(0, firstFields);
    const first = [...new Set([...writable.filter((p) => p.required), ...usual])];
    const rest = writable.filter((p) => !first.includes(p));
    return (
      <>
        {first.map(field)}
        {rest.length > 0 && (
          <details>
            <summary>More properties</summary>
            <div class="stack">{rest.map(field)}</div>
          </details>
        )}
      </>
    );
  }

  return <Await loaded={loaded}>{fields}</Await>;
}
