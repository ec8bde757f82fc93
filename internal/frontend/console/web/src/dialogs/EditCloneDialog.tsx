import { useState } from "preact/hooks";
import { api, byId, call, callTagged, RequestError } from "../api/client";
import type { Clone, Property } from "../api/types";
import { CloneFields, type CloneSettings } from "../parts/CloneFields";
import { PropertyField } from "../parts/PropertyField";
import { fromText, isEditable, isUseful, toText } from "../parts/propertyRules";
import { change } from "../state/change";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";

/** The other properties of a replicated disk are set at its creation, or by clusctl disk. */
const diskSettings = ["CompareDays"];

const isDisk = (clone: Clone) => clone.type === "Replicated Disk";

/** Reads the ETag first, so that it covers no change that the form does not show. */
async function read(name: string) {
  const { data: clone, etag } = await callTagged(api.GET("/clones/{id}", byId(name)));
  const all = await call(api.GET("/clones/{id}/properties", byId(name)));
  const raw = (p: Property) => isDisk(clone) && p.private && !diskSettings.includes(p.name);
  const properties = all.filter((p) => isEditable(p) && p.type !== "binary" && !raw(p));
  return { clone, etag, properties };
}

type Stored = Awaited<ReturnType<typeof read>>;

const storedText = (p: Property) => toText(p.value ?? p.default);
const isSecret = (p: Property) => p.concealed === "secret" || p.concealed === "lost";
const comesFirst = (p: Property) =>
  p.required || p.value !== undefined || diskSettings.includes(p.name);

async function save({ clone, etag }: Stored, settings: CloneSettings, texts: [Property, string][]) {
  const plain = (isPrivate: boolean) =>
    texts
      .filter(([p]) => p.private === isPrivate && !isSecret(p))
      .map(([p, text]) => [p.name, fromText(p, text)] as const);
  const secrets = texts
    .filter(([p]) => isSecret(p))
    .map(([p, text]) => [p.name, text || null] as const);
  const body = {
    ...settings,
    common: Object.fromEntries(plain(false)),
    private: Object.fromEntries(plain(true)),
    secrets: Object.fromEntries(secrets),
  };
  await change(api.PATCH("/clones/{id}", { ...byId(clone.name, etag), body })).catch((error) => {
    if (!(error instanceof RequestError && error.conflict)) throw error;
    throw new Error(
      `Nothing was saved: ${clone.name} has changed meanwhile. Cancel and edit it again.`,
    );
  });
}

export function EditCloneDialog({ name }: { name: string }) {
  // The form keeps the first answer, to which the edits and the ETag belong.
  const loaded = useLoad(name, () => read(name), { once: true });
  const [settings, setSettings] = useState<CloneSettings>({});
  const [texts, setTexts] = useState<ReadonlyMap<Property, string>>(new Map());
  const changed = [...texts].filter(([p, text]) => text !== storedText(p));

  const field = (p: Property) => (
    <PropertyField
      key={`${p.private} ${p.name}`}
      property={p}
      text={texts.get(p) ?? storedText(p)}
      onInput={(text) => setTexts(new Map(texts).set(p, text))}
    />
  );

  function form({ clone, properties }: Stored) {
    const kept = settings.nodes ?? [];
    const dropped = clone.instances.filter((i) => kept.length > 0 && !kept.includes(i.node));
    const rest = properties.filter((p) => !comesFirst(p));
    return (
      <>
        {properties.filter(comesFirst).map(field)}
        {!isDisk(clone) && <CloneFields clone={clone} edits={settings} onChange={setSettings} />}
        {dropped.length > 0 && (
          <Notice tone="warn">
            These instances would be deleted, and must be offline for that:{" "}
            {dropped.map((i) => i.resource + (i.promoted ? " (the primary)" : "")).join(", ")}.
          </Notice>
        )}
        {clone.wanted && (settings.needsClones || settings.needsAttributes) && (
          <Notice tone="warn">
            An instance would stop if its node does not meet the new conditions.
          </Notice>
        )}
        <details>
          <summary>More properties</summary>
          <div class="stack">
            {rest.filter((p) => p.private).map(field)}
            {rest.filter((p) => !p.private && isUseful(p)).map(field)}
          </div>
        </details>
        {clone.wanted && changed.some(([p]) => p.private) && (
          <p class="muted">A running instance may need a restart to use the new properties.</p>
        )}
      </>
    );
  }

  return (
    <FormDialog
      title={`Edit ${name}`}
      confirm="Save"
      disabled={changed.length + Object.keys(settings).length === 0}
      onSubmit={() => loaded.data && save(loaded.data, settings, changed)}
    >
      <Await loaded={loaded}>{form}</Await>
    </FormDialog>
  );
}
