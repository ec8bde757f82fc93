package httpapi

import (
	"errors"

	"clusd/internal/api/fileserver"
	"clusd/internal/frontend/role"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

func fileServerRoutes() []route {
	return []route{
		creates("POST /fileservers", "createFileServer", createFileServer),
		{pattern: "GET /fileservers/{id}", name: "getFileServer", need: admin.LevelAll, handle: getFileServer, unaudited: true},
		changes("POST /fileservers/{id}/accounts", "changeFileServerAccounts", changeFileServerAccounts).withBody(),
	}
}

func createFileServer(c *call) (any, error) {
	var in fileserver.CreateRequest
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(in.Name)
	b, err := role.NewFileServer(in)
	if err == nil {
		err = c.withClient(c.ctx, b.BuildAndStart)
	}
	if errors.As(err, new(role.UnfitError)) {
		e := refusal(win32.ErrInvalidState)
		e.Message, e.Explanation = err.Error(), err.Error()
		return nil, e
	}
	if err != nil {
		return nil, fromClient(err)
	}
	return b.Created(), nil
}

func getFileServer(c *call) (any, error) { return c.ReadFileServer(c.r.PathValue("id")) }

func changeFileServerAccounts(c *call) (any, error) {
	var in struct {
		Verb                   fileserver.Verb
		User, Password, Domain string
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return c.ChangeFileServer(fileserver.Request{Server: c.r.PathValue("id"), Verb: in.Verb, User: in.User, Password: in.Password, Domain: in.Domain})
}
