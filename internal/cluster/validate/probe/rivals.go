package probe

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"

	"clusd/clusdb/registry"
	"clusd/internal/api/control"
	"clusd/internal/api/rivals"
	"clusd/internal/cluster/validate"
)

const addressType = "IP Address"

// findRivals asks who else answers for the IPv4 addresses of resources.
func (a *Agent) findRivals(ctx context.Context, resources []*resource) (list []validate.Rival, problem string) {
	request, names := rivals.Request{}, map[netip.Addr]string{}
	for _, r := range resources {
		if ip := addressIn(r.properties); registry.SameName(r.kind, addressType) && ip.Is4() {
			request[ip] = rivals.Settings{IgnoreARPFrom: r.properties.Text("IgnoreARPFrom"), ProbePort: r.properties.Number("ProbePort")}
			names[ip] = shorten(r.name)
		}
	}
	if len(request) == 0 {
		return nil, ""
	}
	survey, err := a.surveyAddresses(ctx, request)
	if err != nil {
		return nil, shorten(err.Error())
	}
	for _, r := range survey.Rivals[:min(len(survey.Rivals), maxLacks)] {
		list = append(list, validate.Rival{Resource: names[r.Address], Address: r.Address, MAC: r.MAC, Proxy: r.Proxy})
	}
	return list, shorten(survey.Problem)
}

func (a *Agent) surveyAddresses(ctx context.Context, request rivals.Request) (survey rivals.Survey, err error) {
	in, err := json.Marshal(request)
	if err != nil {
		return survey, err
	}
	out, status, err := a.AskType(ctx, addressType, control.SurveyAddresses, in)
	if err != nil {
		return survey, err
	}
	if status != 0 {
		return survey, fmt.Errorf("the type %s answered with the code %d", addressType, status)
	}
	err = json.Unmarshal(out, &survey)
	return survey, err
}
