/** Orders names as people expect: without regard to case, and NODE2 before NODE10. */
export const compareText = new Intl.Collator("en", { numeric: true }).compare;

/** Returns, for example, "1 group" or "1,000 groups". */
export const count = (n: number, noun: string) =>
  `${n.toLocaleString("en")} ${noun}${n === 1 ? "" : "s"}`;

/** Joins names with commas. Beyond the first 20 it gives only their number. */
export function listNames(names: string[], max = 20) {
  const rest = names.length - max;
  return (
    names.slice(0, max).join(", ") + (rest > 0 ? ` and ${rest.toLocaleString("en")} more` : "")
  );
}

export const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Turns an identifier such as "PartialOnline" into "Partial online". */
export const words = (name: string) =>
  capitalize(name.replace(/(?<=[a-z])[A-Z]/g, (letter) => " " + letter.toLowerCase()));

/** Reports whether each word of the filter occurs in one of the texts. */
export function matches(filter: string, ...texts: (string | undefined)[]) {
  if (!filter) return true;
  const all = texts.join("\n").toLowerCase();
  return filter
    .toLowerCase()
    .split(/\s+/)
    .every((word) => all.includes(word));
}

/** Returns a size with a unit, rounded down. */
export function bytes(n: number) {
  const units = ["B", "KiB", "MiB", "GiB"];
  for (; n >= 10 * 1024 && units.length > 1; units.shift()) n = Math.floor(n / 1024);
  return `${n} ${units[0]}`;
}

/** Returns a ratio with up to three decimals. It rounds down, so that only 1 is 100%. */
export const percentage = (ratio: number) => `${Math.floor(ratio * 1e5 + 1e-6) / 1e3}%`;
