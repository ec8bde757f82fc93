import { useEffect, useState } from "preact/hooks";
import { messageOf, RequestError } from "../api/client";
import { applyManifest, exportManifest, previewManifest } from "../api/manifest";
import type { Plan } from "../api/types";
import { PlanView } from "../parts/PlanView";
import { mayChange } from "../state/session";
import { live } from "../state/stream";
import { useUnsaved } from "../state/unsaved";
import { Card } from "../ui/Card";
import { download } from "../ui/download";
import { Notice } from "../ui/Notice";
import { Page } from "../ui/Page";
import { count } from "../ui/text";

/** The answer to the last request. An edit discards it, so a plan always belongs to the text. */
interface Outcome {
  plan?: Plan;
  ran?: boolean;
  error?: string;
}

function failedApply(error: unknown): Outcome {
  if (!(error instanceof RequestError)) throw error;
  // The new plan is not offered, because a double click would apply it unread.
  if (error.conflict)
    return { error: "Nothing was applied, because the cluster has changed. Preview again." };
  const doubt = error.interrupted
    ? "\nSome steps may have run. Preview again to see the rest."
    : "";
  return { plan: error.body?.plan, ran: true, error: error.message + doubt };
}

function useManifest() {
  const [text, setText] = useState("");
  const [saved, setSaved] = useState("");
  const [outcome, setOutcome] = useState<Outcome>({});
  const [busy, setBusy] = useState(true);

  async function run(request: () => Promise<Outcome>) {
    setBusy(true);
    setOutcome(await request().catch((error) => ({ error: messageOf(error) })));
    setBusy(false);
  }
  function edit(next: string) {
    setText(next);
    setOutcome({});
  }
  const load = () =>
    run(async () => {
      const exported = await exportManifest();
      setText(exported);
      setSaved(exported);
      return {};
    });
  const preview = () => run(async () => ({ plan: await previewManifest(text) }));
  const apply = (previewed: Plan) =>
    run(() =>
      applyManifest(text, previewed).then((plan) => {
        setSaved(text);
        return { plan, ran: true };
      }, failedApply),
    );

  useEffect(() => void load(), []);
  return { text, edited: text !== saved, busy, edit, load, preview, apply, ...outcome };
}

export function ManifestPage() {
  const { text, edited, busy, edit, load, preview, apply, plan, ran, error } = useManifest();
  useUnsaved(edited);
  const disabled = busy || !live.value;
  const previewButton = (
    <button type="button" disabled={disabled || !text.trim()} onClick={preview}>
      Preview changes
    </button>
  );
  const applyButton = mayChange.value && plan && !ran && plan.steps.length > 0 && (
    <button type="button" class="primary" disabled={disabled} onClick={() => apply(plan)}>
      Apply {count(plan.steps.length, "step")}
    </button>
  );
  return (
    <Page
      title="Manifest"
      subtitle="The configuration as text. Applying it deletes no object that the text leaves out."
      actions={
        <>
          <button
            type="button"
            disabled={!text}
            onClick={() => download("cluster.yaml", new Blob([text]))}
          >
            Download
          </button>
          <button type="button" disabled={disabled} onClick={load}>
            {edited ? "Discard edits and export again" : "Export again"}
          </button>
        </>
      }
    >
      <div class="pair manifest">
        <Card title="Text" aside={previewButton} flush>
          <textarea
            aria-label="Manifest in YAML"
            autocapitalize="off"
            spellcheck={false}
            readOnly={busy}
            value={text}
            onInput={(e) => edit(e.currentTarget.value)}
          />
        </Card>
        <Card title="Changes" aside={applyButton}>
          <div class="stack" aria-live="polite" aria-busy={busy}>
            {error && (
              <Notice tone="bad">
                <span class="lines">{error}</span>
              </Notice>
            )}
            {ran && !error && (
              <Notice tone="good">Applied. Groups may still be starting or stopping.</Notice>
            )}
            {plan && <PlanView plan={plan} ran={ran} />}
            {!plan && !error && (
              <p class="muted">Edit or paste a manifest, and then preview its changes.</p>
            )}
          </div>
        </Card>
      </div>
    </Page>
  );
}
