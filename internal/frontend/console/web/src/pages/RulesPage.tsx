import { Magnet } from "lucide-preact";
import { createRule } from "../actions/rules";
import { api, call } from "../api/client";
import { RuleTable } from "../parts/RuleTable";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";

export function RulesPage() {
  const loaded = useLoad("rules", () => call(api.GET("/affinity-rules")));
  const none = (
    <Empty icon={Magnet} title="No affinity rules">
      For example, a rule can keep two name servers on different nodes.
    </Empty>
  );
  return (
    <Page
      title="Affinity rules"
      subtitle="A rule keeps groups together or apart."
      actions={mayChange.value && <ActionButton action={createRule()} primary />}
    >
      <Card flush>
        <Await loaded={loaded}>
          {(rules) => (rules.length > 0 ? <RuleTable rules={rules} /> : none)}
        </Await>
      </Card>
    </Page>
  );
}
