package topology

import (
	"errors"
	"testing"
)

// The message names the parent too, but the child has to be corrected.
func TestRefusalNamesTheDomain(t *testing.T) {
	rack, _ := ParseDomainType("Rack")
	site, _ := ParseDomainType("Site")
	_, err := new(Config).Apply(&Change{Domains: []DomainEdit{
		{Verb: Put, Name: "R1", Type: rack},
		{Verb: Put, Name: "East", Type: site, Parent: new("R1")},
	}}, nil)
	if e, ok := errors.AsType[*DomainError](err); !ok || e.Domain != "East" {
		t.Errorf("got %#v", err)
	}
}
