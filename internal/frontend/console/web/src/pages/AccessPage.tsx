import { api, call } from "../api/client";
import { AccessCard } from "../parts/AccessCard";
import { AccountsCard } from "../parts/AccountsCard";
import { TokensCard } from "../parts/TokensCard";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { Page } from "../ui/Page";

function Everything() {
  const accounts = useLoad("accounts", () => call(api.GET("/accounts")));
  return (
    <>
      <AccountsCard loaded={accounts} />
      <TokensCard accounts={accounts.data ?? []} />
      <AccessCard accounts={accounts.data ?? []} />
    </>
  );
}

export function AccessPage() {
  return (
    <Page title="Access" subtitle="The accounts and scripts that may see or change the cluster.">
      {mayChange.value ? <Everything /> : <AccessCard accounts={[]} />}
    </Page>
  );
}
