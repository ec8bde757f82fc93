package validate

// Claims describes the things that only one resource may have, such as addresses and disks.
type Claims struct {
	Checked    int // resources that have such a thing
	Duplicates []Duplicate
}

// Duplicate is a resource that is configured with what a node or another resource has.
type Duplicate struct {
	Resource, Holder string // as messages name them: `resource "Web IP"`
	Thing            string // "the address 192.0.2.80"
	// PerNode means that each node has its own such thing, so both can run on different nodes.
	PerNode bool
}

func checkClaims(f *Facts, out *findings) string {
	for _, d := range f.Claims.Duplicates {
		if d.PerNode {
			out.warn("", "Change or delete one of them, or give them different possible owners.",
				"Both %s and %s use %s, so they cannot run on the same node.", d.Holder, d.Resource, d.Thing)
		} else {
			out.fail("", "Change or delete the resource that should not have it.",
				"Both %s and %s use %s, so one of them cannot run.", d.Holder, d.Resource, d.Thing)
		}
	}
	if len(f.Claims.Duplicates) == 0 {
		out.pass("", "No address, name, disk or service is used twice (%s checked).", plural(f.Claims.Checked, "resource"))
	}
	return "nothing is used twice"
}
