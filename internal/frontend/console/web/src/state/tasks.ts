// Tasks are the user's requests, shown with their progress until they end.

import { signal } from "@preact/signals";
import { messageOf, RequestError } from "../api/client";
import { sleep } from "../ui/time";

export interface Progress {
  status: "running" | "done" | "failed";
  text: string;
  /** From 0 to 1, if it is known. */
  fraction?: number;
}

export interface Task extends Progress {
  id: number;
  title: string;
  /** The page that explains a failure. */
  link?: string;
}

const pollMs = 300;
const showDoneMs = 5000;

export const tasks = signal<Task[]>([]);
let lastId = 0;

export function dismiss(id: number) {
  tasks.value = tasks.value.filter((t) => t.id !== id);
}

/** Sends a request, and then calls check until it reports the end or the task is dismissed. */
export async function runTask(options: {
  title: string;
  link?: string;
  request: () => Promise<unknown>;
  check?: () => Promise<Progress>;
}) {
  const { title, link, request, check } = options;
  const id = ++lastId;
  const show = (p: Progress) => {
    tasks.value = tasks.value.map((t) => (t.id === id ? { id, title, link, ...p } : t));
    if (p.status === "done") setTimeout(() => dismiss(id), showDoneMs);
  };
  tasks.value = [...tasks.value, { id, title, link, status: "running", text: "In progress" }];
  try {
    await request();
  } catch (error) {
    // A move of the cluster's address cuts off its own answer. Then check finds the result.
    const unanswered = error instanceof RequestError && error.interrupted;
    if (!unanswered || !check) {
      const doubt = unanswered ? " The request may have been carried out." : "";
      return show({ status: "failed", text: messageOf(error) + doubt });
    }
  }
  if (!check) return show({ status: "done", text: "Done" });

  for (; tasks.value.some((t) => t.id === id); await sleep(pollMs)) {
    const p = await check().catch(progressOfError);
    show(p);
    if (p.status === "done" || p.status === "failed") return;
  }
}

function progressOfError(error: unknown): Progress {
  return error instanceof RequestError && error.temporary
    ? { status: "running", text: "Waiting for the cluster to answer" }
    : { status: "failed", text: messageOf(error) };
}
