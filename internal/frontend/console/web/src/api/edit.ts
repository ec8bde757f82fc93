// Saves edits without overwriting those of another client. An ETag also changes when a group starts
// or moves, so the one from the opening of a form would report conflicts that do not exist.

import { revision } from "../state/cluster";
import { RequestError } from "./client";

/** Reads an object again, lets check compare it with what the user saw, and writes with its ETag. */
export async function checkAndWrite<T, R>(
  read: Promise<{ data: T; etag?: string }>,
  check: (current: T) => void,
  write: (etag?: string) => Promise<R>,
) {
  const { data, etag } = await read;
  revision.value++; // if the check fails, the page must show why
  check(data);
  return write(etag).catch((error) => {
    if (!(error instanceof RequestError && error.conflict)) throw error;
    throw new Error("Another change arrived at the same moment, so yours was not made. Try again.");
  });
}

const same = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b);

/** Returns the fields of edited that differ from seen. */
export function changedFields<T extends object>(seen: T, edited: T) {
  const change: Partial<T> = {};
  for (const key in edited) if (!same(seen[key], edited[key])) change[key] = edited[key];
  return change;
}

/** Returns a check that each field of a change still has the value that the user saw. */
export const stillAs =
  <T>(seen: T, change: Partial<T>) =>
  (current: T) => {
    for (const key in change) {
      if (same(seen[key], current[key])) continue;
      throw new Error(
        "Another client has changed this since you opened the dialog. Cancel, and open it again.",
      );
    }
  };
