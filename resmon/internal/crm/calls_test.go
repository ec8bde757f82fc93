package crm

import (
	"errors"
	"strings"
	"testing"

	"clusd/resmon/internal/clusterlink"
	"clusd/resmon/internal/crm/crmtest"
	"clusd/resmon/types"
)

// runLine runs a command line, and returns its result and the cause with which it ended the action.
func runLine(t *testing.T, caller Caller, line string) (r Result, cause error) {
	t.Helper()
	caller.Abort = func(err error) { cause = err }
	r = Run(t.Context(), caller, strings.Fields(line))
	return r, cause
}

// calls has each form of command line in the agents that may run, by the first agent that has it.
// Refused agents are included if a release could run them.
var calls = map[string][]string{
	"libraries": {"pacemakerd -$", "crm_node -n", "cibadmin -Q", "crm_attribute -p -v 5", "crm_attribute -p -D", "crm_attribute -p -G -N n2"},
	"Stateful":  {"crm_attribute --promotion -v 5", "crm_attribute --promotion -D"},
	"pgsql": {
		"attrd_updater -n a -D", "attrd_updater -n a -v normal", "crm_attribute -l forever -N n1 -n a -G -q", "crm_mon -1 --output-as=xml",
		"crm_attribute -l reboot -N n1 -n a -v", "crm_attribute -l reboot -N n1 -n a -v two words", // it does not quote values
	},
	"pgsqlms": {
		"attrd_updater --private --lifetime reboot --name a --query --node n2", "attrd_updater --private --lifetime reboot --name a --update 1",
		"attrd_updater --private --lifetime reboot --name a --delete", "crm_master --lifetime forever --quiet --get-value --node n2",
		"crm_master --lifetime forever --quiet --update -1", "crm_node --partition", "crm_resource --resource OWN --meta --get-parameter notify",
	},
	"redis": {
		"crm_attribute --type crm_config --name a -s redis_replication -v n1 -q", "crm_attribute --type crm_config --name a -s r --query -q",
		"crm_master -N n1 -l reboot -G --quiet", "crm_attribute --node n2 -l forever --name a --query -q",
	},
	"galera":       {"crm_attribute -N n1 -l reboot --name a --quiet", "crm_mon -1X", "crm_node -p", "crm_node -q"},
	"mariadb":      {"attrd_updater -p -n a -U 1", "attrd_updater -p -N n2 -n a -Q", "attrd_updater -n a -N n2 -D"},
	"db2":          {"crm_node -l", "crm_attribute -l forever --node=n2 -n a -v 1", "crm_attribute -l forever -n a -G --quiet", "crm_master -D -l reboot"},
	"SAPInstance":  {"crm_attribute -n a -v 1 -l reboot", "crm_master -Q -v 100 -l reboot", "crm_master -v INFINITY -l reboot"},
	"sg_persist":   {"crm_node -i", "crm_attribute --lifetime=reboot --name=a --node=n1 --update=1", "crm_attribute --lifetime=reboot --name=a --delete"},
	"ifspeed":      {"attrd_updater -n a -B 1 -d 5s -VV", "attrd_updater -D -n a -d 5s"},
	"machine-info": {"attrd_updater -d 0s -S status -n a -v 1", "attrd_updater -d 0s -D -S state -n a"},
	"openstack":    {"attrd_updater --query -n a -N n1"},
	"Xen":          {"crm_attribute --type nodes --node n2 -n a -G -q"},
	"VirtualDomain": {
		"crm_resource -Q -r OWN -z -g cpu", "crm_resource -r OWN -z -p cpu -v 2", "crm_resource --resource=OWN --utilization --delete-parameter=cpu",
	},
	"drbd":               {"crm_master -q -l reboot -G", "crm_resource --resource st --locate"},
	"ag":                 {"attrd_updater -n a -QA", "attrd_updater -n a -U 1 -p", "crm_master -v -INFINITY -l reboot"},
	"rabbitmq-cluster":   {"cibadmin -Q --xpath //node_state[@crmd='online']//nvpair[@name='a']", "crm_mon -r --as-xml"},
	"rabbitmq-server-ha": {"crm_node -l -p", "attrd_updater -p --name a --node n1 --query"},
}

// No call of a known agent ends its action, in a clone or outside, and also not in a stop without clusd.
func TestCallsOfAgentsAreAnswered(t *testing.T) {
	instance := callerOf(&crmtest.Cluster{}, new([]string))
	ordinary, alone := instance, instance
	ordinary.Resource, ordinary.Clone = "id", types.Clone{}
	alone.Cluster = &stopping{Cluster: clusterlink.Client{Dir: t.TempDir()}, node: "n1", timeout: stopTimeout}
	for agent, lines := range calls {
		for _, line := range lines {
			for _, caller := range []Caller{instance, ordinary, alone} {
				if _, cause := runLine(t, caller, strings.Replace(line, "OWN", caller.name(), 1)); cause != nil {
					t.Errorf("%s: %v", agent, cause)
				}
			}
		}
	}
}

func TestUnsupportedCallEndsAction(t *testing.T) {
	caller := callerOf(&crmtest.Cluster{}, new([]string))
	for _, line := range []string{
		"crm_simulate -Ls", "pcs status", "crm_mon -1", "crm_node --remove n2", "cibadmin -Q --xpath //primitive", "cibadmin -Q -o constraints",
		"crm_resource -r web --locate", "crm_resource -r st -g port", "crm_resource -r st --meta -g notify -p a -v 1", "crm_resource --cleanup",
		"crm_attribute -t tickets -n a -G", "crm_attribute -n a -G stray", "crm_attribute -N n1 -n standby -v on", "crm_attribute -z -n cpu",
	} {
		if _, cause := runLine(t, caller, line); !errors.Is(cause, ErrUnsupported) || !strings.Contains(cause.Error(), line) {
			t.Errorf("%s: the cause is %v", line, cause)
		}
	}
}

func TestPathOfAttribute(t *testing.T) {
	caller := callerOf(&crmtest.Cluster{}, new([]string))
	const query = "cibadmin -Q --xpath //node_state//nvpair[@name='Peer']"
	if r, _ := runLine(t, caller, query); r.Code != exitNotFound {
		t.Errorf("without peers: %+v", r)
	}
	first, second := `<nvpair id="status-2-Peer" name="Peer" value="a"/>`+"\n", `<nvpair id="status-3-Peer" name="Peer" value="b"/>`+"\n"
	for _, step := range [][2]string{{"-N n2 -v a", first}, {"-N n3 -v b", "<xpath-query>\n  " + first + "  " + second + "</xpath-query>\n"}} {
		Run(t.Context(), caller, strings.Fields("crm_attribute -l reboot -n Peer "+step[0]))
		if r, _ := runLine(t, caller, query); r.Stdout != step[1] {
			t.Errorf("got %+v, want %s", r, step[1])
		}
	}
}
