import { signal } from "@preact/signals";

export const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** The current time, to within ten seconds. */
export const now = signal(Date.now());
setInterval(() => (now.value = Date.now()), 10_000);

const format = (options: Intl.DateTimeFormatOptions) => {
  let formatter: Intl.DateTimeFormat | undefined; // costly, and the first page needs none
  return (time: string | Date) => {
    formatter ??= new Intl.DateTimeFormat(undefined, options);
    return formatter.format(new Date(time));
  };
};

export const clock = format({ timeStyle: "medium", hourCycle: "h23" });
export const day = format({ dateStyle: "full" });
export const utcDay = format({ dateStyle: "medium", timeZone: "UTC" });
export const moment = format({ dateStyle: "medium", timeStyle: "long", hourCycle: "h23" });

const units = [
  ["d", 86_400],
  ["h", 3600],
  ["min", 60],
] as const;

/** Returns a length of time in its largest unit, such as "15 min". */
export function duration(seconds: number) {
  const [unit, size] = units.find(([, size]) => seconds >= size) ?? ["s", 1];
  return `${Math.round((seconds / size) * 10) / 10} ${unit}`;
}

/** Returns an age such as "15 min ago". */
export function ago(seconds: number) {
  const unit = units.find(([, size]) => seconds >= size);
  return unit ? `${Math.floor(seconds / unit[1])} ${unit[0]} ago` : "just now";
}
