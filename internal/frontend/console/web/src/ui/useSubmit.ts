import { useState } from "preact/hooks";
import { messageOf } from "../api/client";

/** Returns a form's submit handler, whether it is running, and the message of its last failure. */
export function useSubmit(action: () => unknown) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState("");
  async function submit(event: Event) {
    event.preventDefault();
    if (busy) return;
    setBusy(true);
    setError("");
    try {
      await action();
    } catch (failure) {
      setError(messageOf(failure));
    }
    setBusy(false);
  }
  return { submit, busy, error, clearError: () => setError("") };
}
