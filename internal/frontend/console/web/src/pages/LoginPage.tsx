import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { logIn, sessionNotice } from "../state/session";
import { Notice } from "../ui/Notice";
import { TextField } from "../ui/TextField";
import { useSubmit } from "../ui/useSubmit";

export function LoginPage() {
  const [user, password] = [useSignal(""), useSignal("")];
  const form = useRef<HTMLFormElement>(null);
  const { submit, busy, error } = useSubmit(() =>
    logIn({ user: user.value.trim(), password: password.value }),
  );
  useEffect(() => {
    document.title = "Log in · clusd";
    form.current?.querySelector("input")?.focus();
  }, []);
  return (
    <main class="centered">
      <form ref={form} class="card login stack" onSubmit={submit}>
        <img src="icon.svg" alt="" width={40} height={40} />
        <div>
          <h1>Log in to clusd</h1>
          <p class="muted">Use the same account as for clusctl.</p>
        </div>
        {error ? (
          <Notice tone="bad">{error}</Notice>
        ) : (
          sessionNotice.value && <Notice tone="warn">{sessionNotice.value}</Notice>
        )}
        <TextField label="User name" value={user} autocomplete="username" required />
        <TextField
          label="Password"
          value={password}
          autocomplete="current-password"
          password
          required
        />
        <button class="primary" disabled={busy}>
          Log in
        </button>
      </form>
    </main>
  );
}
