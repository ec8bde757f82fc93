import { Copy } from "lucide-preact";
import { useState } from "preact/hooks";

/** A command or a secret, with a button that copies it. */
export function CopyText({ label, text }: { label: string; text: string }) {
  const [outcome, setOutcome] = useState("");
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setOutcome("Copied."),
      () => setOutcome("The browser refused to copy. Select the text and copy it yourself."),
    );
  return (
    <div>
      <div class="copy-text">
        <pre>{text}</pre>
        <button type="button" class="icon" aria-label={`Copy the ${label}`} onClick={copy}>
          <Copy />
        </button>
      </div>
      <small aria-live="polite">{outcome}</small>
    </div>
  );
}
