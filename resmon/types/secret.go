package types

import (
	"fmt"
	"strings"

	"clusd/internal/text/redact"
)

// VariablePrefix begins the name of a secret that the programs of a resource receive as an
// environment variable. The rest is the name of the variable.
const VariablePrefix = "Environment."

// SecretVariables returns the secrets that are environment variables, as NAME=VALUE. A role runs the
// agent of its instance, so it has those of the instance.
func (r *Resource) SecretVariables() (variables []string) {
	if r.Clone != nil && r.Clone.Instance != nil {
		return r.Clone.Instance.SecretVariables()
	}
	for _, secret := range r.Secrets {
		if name, ok := strings.CutPrefix(secret, VariablePrefix); ok && r.Properties.Text(secret) != "" {
			variables = append(variables, name+"="+r.Properties.Text(secret))
		}
	}
	return variables
}

// CheckSecrets returns an error if the value of a secret is missing. Such a resource must not start.
func (r *Resource) CheckSecrets() error {
	for _, name := range r.Secrets {
		if r.Properties.Text(name) == "" {
			return &Failure{Retry: RetryElsewhere, Err: fmt.Errorf("the secret %s is lost or cannot be decrypted: set it again with clusctl resource secret set", name)}
		}
	}
	return nil
}

// Passwords returns f with the secrets of the resource, and with what looks like a password in its
// properties. For a role, it adds those of the instance.
func (r *Resource) Passwords(f redact.Filter) redact.Filter {
	for name, value := range r.Properties {
		f = f.WithProperty(name, value)
	}
	for _, name := range r.Secrets {
		f = f.WithSecret(r.Properties.Text(name))
	}
	if r.Clone != nil && r.Clone.Instance != nil {
		return r.Clone.Instance.Passwords(f)
	}
	return f
}
