package httpapi

import "clusd/opnums/admin"

func keyRoutes() []route {
	return []route{
		{pattern: "GET /keys", name: "getKeys", need: admin.LevelAll, handle: func(c *call) (any, error) { return c.Keys() }, unaudited: true},
		changes("POST /keys/rotate", "rotateKeys", func(c *call) (any, error) { return nil, c.RotateKeys() }),
	}
}
