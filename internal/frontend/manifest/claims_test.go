package manifest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// addresses returns a file with a group and an IP Address for each host number.
func addresses(hosts ...int) string {
	text := "groups:\n"
	for i, host := range hosts {
		text += fmt.Sprintf("- {name: G%d, resources: [{name: ip%[1]d, type: IP Address, properties: {Address: 198.18.%d.%d}}]}\n", i, host/200, host%200+1)
	}
	return text
}

// The plan refuses a duplicate in the file, however far apart, and one of a stored resource.
func TestPlanRefusesDuplicates(t *testing.T) {
	n := startNode(t)
	n.apply(t, "groups: [{name: Web, resources: [{name: web, type: IP Address, properties: {Address: 198.18.9.1}}]}]")
	var many []int
	for i := range 600 {
		many = append(many, i)
	}
	for text, want := range map[string]string{
		addresses(append(many, 0)...): `resource "ip600": the address 198.18.0.1 is already used by resource "ip0"`,
		addresses(1800):               `the address 198.18.9.1 is already used by resource "web"`,
		"groups: [{name: G, resources: [{name: n, type: Network Name, properties: {Name: demo}}]}]": `already used by resource "Cluster Name"`,
	} {
		if _, err := n.plan(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// Addresses can be swapped, rotated, and passed to a new resource.
func TestApplyPassesAddressesOn(t *testing.T) {
	n := startNode(t)
	for _, hosts := range [][]int{{1, 2, 3}, {2, 1, 3}, {1, 3, 2}, {4, 3, 2, 1}} {
		n.apply(t, addresses(hosts...))
	}
}

// Of several clients that race for one address, exactly one gets it.
func TestRaceForAddress(t *testing.T) {
	const clients = 4
	n := startNode(t)
	n.apply(t, addresses(1, 2, 3, 4))
	for round := range 10 {
		wanted := []client.Property{{
			Name: "Address", Private: true, Syntax: proplist.SyntaxSZ, Data: proplist.AppendText(nil, fmt.Sprint("198.19.0.", round+1)),
		}}
		var ready, done sync.WaitGroup
		ready.Add(clients)
		errs := make([]error, clients)
		for i := range errs {
			done.Go(func() {
				arrive := sync.OnceFunc(ready.Done)
				defer arrive()
				errs[i] = n.connect(t.Context(), 0, func(c *client.Client) error {
					return c.With(client.Resources, fmt.Sprint("ip", i), func(o *client.Object) error {
						arrive()
						ready.Wait()
						return o.SetProperties(wanted)
					})
				})
			})
		}
		done.Wait()
		if all := errors.Join(errs...); strings.Count(fmt.Sprint(all), "already used by") != clients-1 {
			t.Fatalf("round %d: want %d refusals, got %v", round, clients-1, all)
		}
	}
}

// The instances of a clone share their service, and no other resource or clone may have it.
func TestClaimsOfClones(t *testing.T) {
	const clone = "clones: [{name: %s, type: Generic Service, properties: {ServiceName: %s}}]"
	n := startNode(t)
	n.apply(t, fmt.Sprintf(clone, "web", "old"))
	n.apply(t, fmt.Sprintf(clone, "web", "web"))
	for _, text := range []string{
		fmt.Sprintf(clone, "second", "web.service"),
		"groups: [{name: G, resources: [{name: r, type: Generic Service, properties: {ServiceName: web}}]}]",
	} {
		if _, err := n.plan(t, text); err == nil || !strings.Contains(err.Error(), `the service web is already used by clone "web"`) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
