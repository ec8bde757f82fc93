import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { api, call } from "../api/client";
import type { Application } from "../api/types";
import { useLoad, type Loaded } from "./useLoad";

const load = () => call(api.GET("/applications"));

/** The list that was requested together with the event stream, until its page is left. */
const early = signal<Application[]>();

/** Requests the list before its page exists. If that fails, the page's own request says why. */
export function preloadApplications() {
  load().then(
    (list) => (early.value = list),
    () => {},
  );
}

/** Loads all applications, and keeps them current. */
export function useApplications(): Loaded<Application[]> {
  const loaded = useLoad("applications", load, { recorded: true });
  useEffect(() => () => void (early.value = undefined), []);
  return { ...loaded, data: loaded.data ?? early.value };
}
