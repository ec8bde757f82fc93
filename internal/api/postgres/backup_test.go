package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

var aThursday = time.Date(2030, time.January, 31, 14, 5, 0, 0, time.UTC)

func TestSchedule(t *testing.T) {
	for text, want := range map[string]string{
		"6h": "01-31 20:05", "2d": "02-02 14:05", "14:05": "02-01 14:05", "14:06": "01-31 14:06", " SUN  2:30": "02-03 02:30",
		"thursday 14:00": "02-07 14:00", "": "", "7": "", "-1h": "", "366d": "", "24:00": "", "sun 6h": "", "0 2 * * *": "",
	} {
		got := ""
		if s, err := ParseSchedule(text); err == nil {
			got = s.Next(aThursday).Format("01-02 15:04")
		}
		if got != want {
			t.Errorf("%q: the next backup is at %q, want %q", text, got, want)
		}
	}
}

func TestRestoreTime(t *testing.T) {
	for _, text := range []string{"2030-01-31T14:05:00Z", "2030-01-31 15:05:00.000+01", "2030-01-31 14:05 UTC", "2030-01-31 19:35:00 +0530"} {
		if got, err := ParseRestoreTime(text); !got.Equal(aThursday) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

func TestBackupConfigRefusals(t *testing.T) {
	const s3 = "BackupRepository=s3://b/p,BackupEndpoint="
	for properties, want := range map[string]string{
		"BackupRepository=backups":           "give a directory",
		"BackupRepository=/a\nb=c":           "one line",
		"BackupRepository=s3://key:hidden@b": "give a directory",
		s3:                                   "needs an endpoint",
		s3 + "http://h":                      "only over TLS",
		s3 + "h:65536":                       "needs an endpoint",
		s3 + "h,BackupCA=/etc/ca.pem":        "in PEM",
		"RestoreTime=2030-01-31T14:05:00Z":   "needs RestoreRepository",
		"RestoreRepository=/a,RestoreTime=2030-01-31 14:05": "with a zone",
		"RestoreRepository=/a,BackupRepository=/a/":         "of its own",
		"BackupVerifySchedule=never":                        "or off",
		"BackupRepository=/a,BackupPassphrase= ":            "only spaces",
		"RestoreRepository=/a,Adopt=n:/a/b":                 "exclude",
	} {
		_, err := ParseBackupConfig(func(name string) string {
			_, rest, _ := strings.Cut(","+properties, ","+name+"=")
			return strings.Split(rest, ",")[0]
		})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("%q: got %s, want %q", properties, got, want)
		}
	}
}

func TestChooseBackup(t *testing.T) {
	at := func(hours int) time.Time { return aThursday.Add(time.Duration(hours) * time.Hour) }
	list := []Backup{{Label: "a", Ended: at(1)}, {Label: "b", Ended: at(3)}}
	for target, want := range map[time.Time]string{{}: "b", at(0): "", at(1): "a", at(2): "a", at(4): "b", at(6): ""} {
		if got, err := ChooseBackup(list, RestoreTarget{Time: target}, at(5)); got.Label != want || (err != nil) != (want == "") {
			t.Errorf("%v: got %q, %v; want %q", target, got.Label, err, want)
		}
	}
}

func FuzzBackupProperties(f *testing.F) {
	f.Add("s3://b/p/", "https://h:9000")
	f.Add("Sun 02:30", "2030-01-31 15:05:00+01")
	f.Fuzz(func(t *testing.T, a, b string) {
		if s, err := ParseSchedule(a); err == nil && !s.Next(aThursday).After(aThursday) {
			t.Errorf("%q is always due", a)
		}
		if at, err := ParseRestoreTime(b); err == nil && at.IsZero() != (strings.TrimSpace(b) == "") {
			t.Errorf("%q is %v", b, at)
		}
		r, _ := ParseRepository("", func(name string) string { return map[string]string{FieldRepository: a, FieldEndpoint: b}[name] })
		if strings.ContainsAny(r.Place(), "\x00\r\n") {
			t.Errorf("%q is more than one line", r.Place())
		}
	})
}
