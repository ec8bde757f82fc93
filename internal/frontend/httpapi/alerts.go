package httpapi

import (
	"clusd/internal/api/alert"
	"clusd/opnums/admin"
)

func alertRoutes() []route {
	return []route{
		{pattern: "GET /alerts/receivers", name: "listAlertReceivers", need: admin.LevelAll, handle: listAlertReceivers, unaudited: true},
		changes("PUT /alerts/receivers/{id}", "setAlertReceiver", setAlertReceiver).withBody().rehearsable(),
		changes("DELETE /alerts/receivers/{id}", "removeAlertReceiver", removeAlertReceiver).rehearsable(),
		changes("POST /alerts/test", "testAlerts", testAlerts).withBody(),
	}
}

func listAlertReceivers(c *call) (any, error) { return c.AlertReceivers() }

func setAlertReceiver(c *call) (any, error) {
	r := alert.Receiver{Name: c.r.PathValue("id")}
	if err := c.decode(&r.Settings); err != nil {
		return nil, err
	}
	return nil, c.SetAlertReceiver(r)
}

func removeAlertReceiver(c *call) (any, error) {
	return nil, c.RemoveAlertReceiver(c.r.PathValue("id"))
}

func testAlerts(c *call) (any, error) {
	var t alert.Test
	if err := c.decode(&t); err != nil {
		return nil, err
	}
	return c.TestAlerts(t)
}
