// Package fileserver implements the resource types File Server, File Share and NFS Share. See
// DESIGN.md.
package fileserver

import (
	"context"
	"math"
	"strings"

	"clusd/internal/api/fileserver"
	"clusd/internal/host/samba"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// DeviceSurvey returns the UUID of the file system on a device, or why a new server cannot use it.
type DeviceSurvey func(ctx context.Context, device string) (uuid string, err error)

// Kinds returns the types of this package. The type Physical Disk provides the survey.
func Kinds(survey DeviceSurvey) []types.Kind {
	kinds := []types.Kind{
		{Code: serverType{survey}, Info: types.Info{Name: "File Server", Contained: true, Check: checkServer, Properties: []types.Property{
			types.Text("Name"),
			{Name: "Port", Format: types.DWORD, Default: uint32(445), Max: math.MaxUint16},
			types.Text("PasswordDatabase"), types.List("Options"), types.YesNo(fileserver.OwnUsers),
		}}},
		{Code: shareType{}, Info: types.Info{Name: "File Share", Check: checkShare, Properties: []types.Property{
			types.Must("ShareName"), types.Must("Path"), types.Text("Remark"), types.Number("MaxUsers", noLimit),
			types.YesNo("ReadOnly"), types.YesNo("GuestAccess"), types.YesNo("Hidden"), types.List("Options"),
			{Name: permissions, Format: types.Binary, Default: []byte(nil)},
		}}},
		{Code: tool.StepsType(newExport), Info: types.Info{Name: "NFS Share", Check: checkExport, Properties: []types.Property{
			types.Must("Path"), types.List("Clients"), {Name: "Options", Format: types.SZ, Default: exportOptions},
		}}},
	}
	for i := range kinds {
		kinds[i].LooksAlive, kinds[i].IsAlive = types.DefaultLooksAlive, types.DefaultIsAlive
	}
	return kinds
}

// NeededPrograms returns the programs without which a resource cannot come online. It returns nil
// for the types of other packages.
func NeededPrograms(typeName string, p types.Properties) []string {
	switch strings.ToLower(typeName) {
	case "file server":
		if p.Number(fileserver.OwnUsers) == 1 {
			return []string{"smbd", "net", "pdbedit", samba.WrapperLibrary}
		}
		return []string{"smbd", "net"}
	case "file share":
		return []string{"net", "tdbtool"}
	case "nfs share":
		return []string{exporter}
	}
	return nil
}
