import { computed, signal } from "@preact/signals";
import { api, call, messageOf, RequestError } from "../api/client";
import type { Session } from "../api/types";
import { sleep } from "../ui/time";
import { noteQuorum } from "./quorum";

/** Null if the user must log in, and undefined until that is known. */
export const session = signal<Session | null>();

/** Why the session is missing or unknown. */
export const sessionNotice = signal("");

export const mayChange = computed(() => session.value?.mayChange ?? false);

/** Asks whether the browser has a session, until a node answers. */
export async function resumeSession() {
  for (; ; await sleep(1000)) {
    try {
      session.value = await call(api.GET("/session"));
      noteQuorum();
      sessionNotice.value = "";
      return;
    } catch (error) {
      noteQuorum(error instanceof RequestError ? error.body : undefined);
      if (error instanceof RequestError && [401, 403].includes(error.status)) return endSession("");
      sessionNotice.value = messageOf(error);
    }
  }
}

export async function logIn(body: { user: string; password: string }) {
  session.value = await call(api.POST("/session", { body }));
  sessionNotice.value = "";
}

export async function logOut() {
  await call(api.DELETE("/session"));
  location.reload(); // leaves nothing of the cluster in the page
  sessionStorage.clear();
}

export function endSession(notice: string) {
  sessionNotice.value = notice;
  session.value = null;
}
