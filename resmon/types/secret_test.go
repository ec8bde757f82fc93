package types

import (
	"slices"
	"testing"

	"clusd/internal/text/redact"
)

func TestSecrets(t *testing.T) {
	instance := &Resource{Properties: Properties{"Environment.A": "one", "login": "two", "Environment.B": "plain"}, Secrets: []string{"Environment.A", "login"}}
	role := &Resource{Clone: &Clone{Instance: instance}}
	for _, r := range []*Resource{instance, role} {
		if got := r.SecretVariables(); !slices.Equal(got, []string{"A=one"}) {
			t.Errorf("variables: %q", got)
		}
		if got := r.Passwords(redact.Filter{}).Apply("one two plain"); got != "*** *** plain" {
			t.Errorf("filtered: %q", got)
		}
	}
	if err := instance.CheckSecrets(); err != nil {
		t.Error(err)
	}
	delete(instance.Properties, "login")
	if err := instance.CheckSecrets(); RetryAfter(err) != RetryElsewhere {
		t.Errorf("with a lost secret: %v", err)
	}
}
