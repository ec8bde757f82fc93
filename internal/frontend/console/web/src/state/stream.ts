// Follows the event stream, and reconnects when it ends or falls silent.

import { computed, signal } from "@preact/signals";
import { createParser, type EventSourceMessage } from "eventsource-parser";
import { abortRequests, api, baseUrl, call, describe, headers } from "../api/client";
import type { ErrorBody } from "../api/types";
import { sleep } from "../ui/time";
import { apply, overview, revision } from "./cluster";
import { noteQuorum } from "./quorum";
import { endSession, session } from "./session";

/** The server sends an event at least every 2 s. */
const silenceLimitMs = 6000;
const retryMs = 500;
const silent = "The node does not answer.";

/** Set while the stream is interrupted. */
export const outage = signal<{ since: Date; reason: string }>();
export const live = computed(() => !outage.value);

/** Keeps the state current until stop is aborted. */
export async function follow(stop: AbortSignal) {
  outage.value = undefined;
  while (!stop.aborted) {
    const reason = await read(stop).catch(() => {
      // Other requests on the lost connection would hang. After an orderly end they get answers.
      if (!stop.aborted && outage.peek()?.reason !== silent) abortRequests();
      noteQuorum();
      return silent;
    });
    if (stop.aborted) return;
    outage.value = { since: outage.peek()?.since ?? new Date(), reason };
    await sleep(retryMs * (1 + Math.random()));
  }
}

/** Reads one stream to its end, and returns the reason for the end. */
async function read(stop: AbortSignal) {
  const silence = new AbortController();
  const arm = () => setTimeout(() => silence.abort(), silenceLimitMs);
  let timer = arm();
  try {
    const signal = AbortSignal.any([stop, silence.signal]);
    const response = await fetch(`${baseUrl}/events`, { headers, signal, cache: "no-store" });
    if (!response.ok || !response.body) return await refusal(response);

    let reason = "The node closed the connection.";
    const parser = createParser({ onEvent: (event) => (reason = handle(event) ?? reason) });
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let chunk; !(chunk = await reader.read()).done;) {
      clearTimeout(timer);
      timer = arm();
      parser.feed(chunk.value);
    }
    return reason;
  } finally {
    clearTimeout(timer);
  }
}

async function refusal(response: Response) {
  const error: ErrorBody = await response.json();
  noteQuorum(error);
  if (response.status === 401) endSession("Your session has ended. Log in again.");
  if (response.status === 403) endSession(describe(error, 403));
  return error.message;
}

/** Applies an event. For an error event it returns the message. */
function handle({ event, data }: EventSourceMessage): string | undefined {
  switch (event) {
    case "state":
      apply(JSON.parse(data), true);
      if (outage.value) void refreshAccess();
      outage.value = undefined;
      noteQuorum();
      break;
    case "change":
      apply(JSON.parse(data), false);
      break;
    case "overview":
      overview.value = JSON.parse(data);
      revision.value++;
      break;
    case "error": {
      const error: ErrorBody = JSON.parse(data);
      noteQuorum(error);
      return error.message;
    }
  }
}

/** Reads the user's rights again, which may have changed during an outage. */
async function refreshAccess() {
  const current = await call(api.GET("/session")).catch(() => undefined);
  if (current && session.value) session.value = current;
}
