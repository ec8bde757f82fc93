package client

import (
	"encoding/json"
	"errors"
	"fmt"

	"clusd/internal/api/application"
	"clusd/internal/api/control"
	"clusd/opnums/win32"
)

// The types of applications are shared with the server.
type (
	// Application is a group, or a clone with all its groups.
	Application = application.Application
	// Incident is a time in which an application should have served, and did not.
	Incident = application.Incident
	// IncidentQuestion selects incidents. Its Limit is 100 by default, and at most 4,096.
	IncidentQuestion = application.Question
)

// Applications returns all applications, sorted by name. It requires clusd 0.5.0.
func (c *Client) Applications() ([]Application, error) {
	list := []Application{}
	var request application.ListRequest
	for {
		page, err := callApplications(c, control.ListApplications, request)
		if err != nil {
			return nil, err
		}
		list = append(list, page.Applications...)
		if page.Next <= request.After {
			return list, nil
		}
		request.After = page.Next
	}
}

// Application returns the application with a name or an ID. Gone reports that there is none.
func (c *Client) Application(name string) (*Application, error) {
	if name == "" { // it would select all
		return nil, fmt.Errorf("the name of the application is empty: %w", Status(win32.ErrInvalidName))
	}
	page, err := callApplications(c, control.ListApplications, application.ListRequest{Name: name})
	if err != nil {
		return nil, err
	}
	return application.Find(page.Applications, name)
}

// Incidents returns the incidents that last, and then the others, newest first. Gone reports that
// the question names an application that has no such incident and does not exist.
func (c *Client) Incidents(q IncidentQuestion) ([]Incident, error) {
	return callApplications(c, control.ListIncidents, q)
}

func callApplications[Request, Reply any](c *Client, code control.JSON[Request, Reply], request Request) (reply Reply, err error) {
	const bufferSize = 16 << 20 // the server would compute a reply again that does not fit
	in, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	out, err := c.Cluster().ControlSized(code.Code, in, bufferSize)
	if errors.Is(err, invalidFunction) || err == nil && len(out) == 0 {
		return reply, fmt.Errorf("this server does not know applications and incidents, only clusd does, from version 0.5.0: %w", invalidFunction)
	}
	if err != nil {
		return reply, err
	}
	if err = json.Unmarshal(out, &reply); err != nil {
		return reply, fmt.Errorf("decode the server's answer: %w", err)
	}
	return reply, nil
}
