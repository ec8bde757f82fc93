import { RequestError } from "../api/client";
import type { Forecast, Schemas } from "../api/types";
import { count } from "../ui/text";

type Answer = Schemas["MembershipForecast"] | Schemas["Outcome"] | undefined;

function describe({ voters, votes, nextFailure }: Schemas["QuorumForecast"]) {
  const text = `Afterwards the cluster has ${count(votes, "vote")}. It ${nextFailure}.`;
  const spare = voters.some((v) => v.kind === "node" && v.up && v.assigned !== false && !v.vote);
  return spare ? `${text} A vote can pass to another node at any time.` : text;
}

/** Turns the dry run of a change of the voters, or its refusal, into a forecast. */
export async function membershipForecast(
  dryRun: Promise<Answer>,
): Promise<{ forecast: Forecast; warning?: string }> {
  const nothing = { groups: [], keepsQuorum: true };
  try {
    const forecast = await dryRun;
    if (!forecast || !("groups" in forecast)) return { forecast: nothing };
    return { forecast, warning: forecast.quorum && describe(forecast.quorum) };
  } catch (error) {
    if (!(error instanceof RequestError) || error.status >= 500 || !error.body) throw error;
    return { forecast: { ...nothing, refused: error.body } };
  }
}
