package suite

// lacksTime is the prerequisite of the cases that a run did not reach.
const lacksTime = "a run that is not cut short"

// prerequisiteFlags has the flags of clusd-conformance that supply a prerequisite, by the text that
// a case passes to T.need. Other prerequisites depend on the cluster, or are beyond the suite.
var prerequisiteFlags = map[string]string{
	"a program for resources":      "--program",
	"a program with its full path": "--program",

	"a read-only account":                               "--reader",
	"a read-only account and an account without rights": "--reader and --nobody",

	"a script for resources":                                             "--script",
	"a script that does not go offline":                                  "--script",
	"a script that does not come online under a name that ends in -slow": "--script",

	"an unused address":                             "--address",
	"an unused address on a network of the cluster": "--address",

	"an expendable disk":                            "--disk",
	"an expendable disk that is alone in its group": "--disk",
	"a disk on the node under test":                 "--disk",

	"a virtual machine":                       "--guest",
	"a virtual machine whose group is online": "--guest",

	"a command that watches the virtual machine": "--guest-command",

	"a spare node":        "--spare and --spare-command",
	"a node that is down": "--spare and --spare-command",

	"a cluster that may be disrupted":                   "--disruptive",
	"a share for a witness":                             "--witness",
	"a disk for a witness":                              "--witness-disk",
	"a DHCP server":                                     "--dhcp-command",
	"a command that splits a network":                   "--network-command",
	"a command that controls all nodes":                 "--cluster-command",
	"a third-party resource type":                       "--upgrade",
	"a command that adds and removes a network adapter": "--adapter-command",
	"a command that takes the quorum from the node":     "--quorum-command",
}

// withFlags returns a prerequisite with the flags that supply it, if there are any.
func withFlags(prerequisite string) string {
	if flags := prerequisiteFlags[prerequisite]; flags != "" {
		return prerequisite + ", given with " + flags
	}
	return prerequisite
}
