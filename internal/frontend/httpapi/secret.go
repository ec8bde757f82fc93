package httpapi

import (
	"clusd/internal/api/bulk"
	"clusd/opnums/admin"
)

// resourceSecret is the schema ResourceSecret.
type resourceSecret struct {
	Name string `json:"name"`
	Lost bool   `json:"lost"`
}

func listResourceSecrets(c *call, o admin.Named) (any, error) {
	found, err := c.Secrets(o.Object)
	secrets := make([]resourceSecret, len(found))
	for i, s := range found {
		secrets[i] = resourceSecret{s.Name, s.Reason == bulk.Lost}
	}
	return secrets, err
}

func setResourceSecret(c *call, o admin.Named) (any, error) {
	var in struct{ Value string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(c.r.PathValue("name"))
	return outcomeOf(c.SetSecret(o.Object, c.r.PathValue("name"), in.Value))
}

func deleteResourceSecret(c *call, o admin.Named) (any, error) {
	c.mention(c.r.PathValue("name"))
	return outcomeOf(c.DeleteSecret(o.Object, c.r.PathValue("name")))
}
