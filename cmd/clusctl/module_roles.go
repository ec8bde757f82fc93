package main

import (
	"clusd/internal/frontend/role"
	"clusd/opnums/client"
)

func (a *app) featureOperations() map[string]moduleOperation {
	return map[string]moduleOperation{
		"add-role": answering(a, func(c *client.Client, b *role.Builder) (string, error) { return b.Build(c) }),
	}
}
