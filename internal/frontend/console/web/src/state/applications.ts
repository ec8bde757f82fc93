import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { api, call } from "../api/client";
import type { Application } from "../api/types";
import { useLoad, type Loaded } from "./useLoad";

const request = () => call(api.GET("/applications"));

/** The request that was sent together with the event stream's, until the page takes it over. */
let pending: Promise<Application[]> | undefined;
/** Its answer, which the page can show in its first frame. */
const early = signal<Application[]>();

/** Requests the list before its page exists. If that fails, the page says why. */
export function preloadApplications() {
  pending = request();
  pending.then(
    (list) => (early.value = list),
    () => {},
  );
}

function load() {
  const answer = pending ?? request();
  pending = undefined;
  return answer;
}

/** Loads all applications, and keeps them current. */
export function useApplications(): Loaded<Application[]> {
  const loaded = useLoad("applications", load, { recorded: true });
  useEffect(() => () => void (early.value = undefined), []);
  return { ...loaded, data: loaded.data ?? early.value };
}
