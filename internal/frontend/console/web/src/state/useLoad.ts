import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../api/client";
import { sleep } from "../ui/time";
import { revision } from "./cluster";

export interface Loaded<T> {
  data?: T;
  error?: string;
  reload: () => void;
}

/** The least time between two loads, so that a burst of events causes few requests. */
const paceMs = 150;
/** Some changes cause no event, such as a decision that leaves all states as they are. */
const refreshMs = 10_000;
/** The cluster records incidents about 500 ms after the events that cause them, and sends no event. */
const recordedMs = 1200;

/**
 * Loads data that the event stream does not carry, and loads it again when the cluster changes.
 * A new key discards the data. One request is in progress at a time. With once, only reload loads
 * it again. With recorded, one more load follows the last event, for incidents and availability.
 */
export function useLoad<T>(
  key: string,
  load: () => Promise<T>,
  { once = false, recorded = false } = {},
): Loaded<T> {
  const [result, setResult] = useState<{ key: string; data?: T; error?: string }>();
  const reload = useRef(() => {});

  useEffect(() => {
    let [active, busy, wanted] = [true, false, false];
    reload.current = async () => {
      wanted = true;
      if (busy) return;
      for (busy = true; active && wanted;) {
        wanted = false;
        const start = performance.now();
        const next = await load().then(
          (data) => ({ data, error: undefined }),
          (error) => ({ error: messageOf(error) }),
        );
        if (active) setResult((old) => ({ ...(old?.key === key ? old : {}), key, ...next }));
        await sleep(Math.max(paceMs, performance.now() - start));
      }
      busy = false;
    };
    if (once) {
      reload.current();
      return () => void (active = false);
    }
    let followUp: ReturnType<typeof setTimeout> | undefined;
    const unsubscribe = revision.subscribe(() => {
      reload.current();
      clearTimeout(followUp);
      if (recorded) followUp = setTimeout(() => reload.current(), recordedMs);
    });
    const timer = setInterval(() => document.hidden || reload.current(), refreshMs);
    return () => {
      active = false;
      unsubscribe();
      clearTimeout(followUp);
      clearInterval(timer);
    };
  }, [key]);

  return { ...(result?.key === key ? result : {}), reload: () => reload.current() };
}
