package fileserver

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"clusd/internal/api/control"
	"clusd/internal/api/fileserver"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// TypeControl implements control.SurveyFileServer. It changes nothing.
func (t serverType) TypeControl(ctx context.Context, code uint32, in []byte) ([]byte, uint32) {
	var r fileserver.SurveyRequest
	if code != control.SurveyFileServer {
		return nil, statusBadFunction
	}
	if json.Unmarshal(in, &r) != nil {
		return nil, statusBadParameter
	}
	found := fileserver.Survey{Faults: missingServerPrograms(r), Holders: map[netip.Addr]string{}}
	for _, a := range r.Addresses {
		holder, _ := address.Holder(ctx, a) // the start of the address reports such an error
		found.Holders[a] = holder.String()
	}
	if r.Device != "" {
		var err error
		if found.UUID, err = t.surveyDevice(ctx, r.Device); err != nil {
			found.Faults = append(found.Faults, fmt.Sprintf("%s is not available: %v", r.Device, err))
		}
	}
	if takenOnAllAddresses(smbPort) {
		found.Warnings = []string{"another server listens on port 445 of all addresses, and turns clients away while the file server " +
			"starts or stops. If you do not need the node's own Samba, run there: systemctl disable --now smbd nmbd"}
	}
	out, err := json.Marshal(found)
	if err != nil {
		return nil, statusReadFault
	}
	return out, statusOK
}

func missingServerPrograms(r fileserver.SurveyRequest) (faults []string) {
	check := func(typeName string, p types.Properties) error {
		return tool.CheckInstalled(NeededPrograms(typeName, p)...)
	}
	checks := []error{check(fileserver.Type, nil)}
	if r.OwnUsers {
		checks = append(checks, check(fileserver.Type, types.Properties{fileserver.OwnUsers: uint32(1)}),
			check(fileserver.ShareType, nil))
	}
	if r.Domain {
		checks = append(checks, domainPrograms())
	}
	for _, err := range checks {
		if err != nil {
			faults = append(faults, err.Error())
		}
	}
	return slices.Compact(faults)
}
