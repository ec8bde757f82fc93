package schema

import "clusd/clusdb/registry"

// CredentialPrefix begins every CredentialName.
const CredentialPrefix = `resource\`

// DomainRecord names the sealed record that holds the cluster's membership in a domain.
const DomainRecord = "domain"

// DomainLedger names the hidden record that lists the cluster's DNS records and former accounts.
const DomainLedger = "domain-ledger"

// CredentialName returns the name of the secret that holds a private property of a resource.
func CredentialName(resource, property string) string {
	return CredentialPrefix + registry.FoldName(resource+`\`+property)
}
