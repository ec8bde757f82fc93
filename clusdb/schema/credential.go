package schema

import "clusd/clusdb/registry"

// CredentialName returns the name of the secret that holds a private property of a resource.
func CredentialName(resource, property string) string {
	return `resource\` + registry.FoldName(resource+`\`+property)
}
