import { ago, moment, now } from "./time";

/** How long ago a time was. The exact time is its tooltip. */
export function Age({ time }: { time: string }) {
  return (
    <time dateTime={time} title={moment(time)}>
      {ago((now.value - Date.parse(time)) / 1000)}
    </time>
  );
}
