package httpapi

import (
	"clusd/internal/api/postgres"
	"clusd/opnums/admin"
)

// newDatabase is the body of createPostgreSQL.
type newDatabase struct {
	Name       string   `json:"name"`
	Address    string   `json:"address"`
	Allow      []string `json:"allow"`
	Adopt      string   `json:"adopt"`
	Nodes      []string `json:"nodes"`
	Port       uint32   `json:"port"`
	Durability string   `json:"durability"`
	Password   string   `json:"password"`
	Common     values   `json:"common"`
	Private    values   `json:"private"`
}

func createPostgreSQL(c *call) (any, error) {
	var in newDatabase
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(in.Name)
	properties, err := c.plannedProperties(resourceOfType(postgres.Type), in.Common, in.Private)
	if err != nil {
		return nil, err
	}
	return c.CreatePostgreSQL(postgres.CreateRequest{
		Name: in.Name, Address: in.Address, Allow: in.Allow, Adopt: in.Adopt, Nodes: in.Nodes, Port: in.Port,
		Durability: in.Durability, Password: in.Password, Properties: properties,
	})
}

func restartPostgreSQL(c *call) (any, error) {
	restart, err := c.BeginRestart(c.pathName())
	if err != nil {
		return nil, err
	}
	if c.InDryRun() {
		return c.AdvanceRestart(restart)
	}
	if err = c.alwaysWait(); err != nil {
		return nil, err
	}
	return c.awaitSteps("the cluster finishes the present step, but restarts no further server: repeat the request",
		func() (admin.Progress, error) { return c.AdvanceRestart(restart) })
}
