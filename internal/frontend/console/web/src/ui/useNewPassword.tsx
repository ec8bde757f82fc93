import { useSignal } from "@preact/signals";
import { TextField } from "./TextField";

/** Returns two fields for a new password, and a function that throws unless they agree. */
export function useNewPassword() {
  const [first, second] = [useSignal(""), useSignal("")];
  const shared = { password: true, required: true, autocomplete: "new-password" };
  const fields = (
    <>
      <TextField label="New password" value={first} {...shared} />
      <TextField label="Repeat the password" value={second} {...shared} />
    </>
  );
  function read() {
    if (first.value !== second.value) throw new Error("The two passwords differ.");
    return first.value;
  }
  return { fields, read };
}
