import type { ComponentChildren } from "preact";
import type { Loaded } from "../state/useLoad";
import { Notice } from "./Notice";
import { ToneIcon } from "./ToneIcon";

interface Props<T> {
  loaded: Loaded<T>;
  children: (data: T) => ComponentChildren;
}

/** Shows data once it is loaded. If a later load fails, the earlier data stays below the error. */
export function Await<T>({ loaded: { data, error, reload }, children }: Props<T>) {
  return (
    <>
      {error && (
        <div class="load-error">
          <Notice tone="bad">
            {error}{" "}
            <button type="button" class="link" onClick={reload}>
              Try again
            </button>
          </Notice>
        </div>
      )}
      {data !== undefined
        ? children(data)
        : !error && (
            <p class="loading">
              <ToneIcon tone="busy" /> Loading
            </p>
          )}
    </>
  );
}
