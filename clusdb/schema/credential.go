package schema

import "clusd/clusdb/registry"

// CredentialPrefix begins every CredentialName.
const CredentialPrefix = `resource\`

// CredentialName returns the name of the secret that holds a private property of a resource.
func CredentialName(resource, property string) string {
	return CredentialPrefix + registry.FoldName(resource+`\`+property)
}
