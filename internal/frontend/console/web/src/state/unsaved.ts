import { useLayoutEffect } from "preact/hooks";

/** The number of forms that have unsaved edits. */
let forms = 0;

export const hasUnsaved = () => forms > 0;

/** While edited is true, the user must confirm before leaving, reloading or closing the page. */
export function useUnsaved(edited: boolean) {
  useLayoutEffect(() => {
    if (!edited) return;
    const ask = (event: Event) => event.preventDefault();
    forms++;
    addEventListener("beforeunload", ask);
    return () => {
      forms--;
      removeEventListener("beforeunload", ask);
    };
  }, [edited]);
}
