package container

import (
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon/types"
)

// The type explains what is wrong with its properties before they are stored.
func TestCheck(t *testing.T) {
	type p = types.Properties
	for _, c := range []struct {
		properties p
		want       string // part of the reason; "" is valid
	}{
		{p{"Name": "web", "Image": "docker.io/library/nginx", "Options": []string{"--publish=80:80"}}, ""},
		{p{"Options": []string{"--publish=80:80 --volume=/a:/b"}}, "as in --publish=80:80,--volume=/a:/b"},
		{p{"Options": []string{"-p 80:80"}}, "as in -p=80:80"},
		{p{"Options": []string{"-it --volume /a:/b:ro,z"}}, `as in -it,"--volume=/a:/b:ro,z"`},
		{p{"Options": []string{"--env 'A=b c'"}}, "as in --env=A=b c"},
		{p{"Options": []string{"--init --restart always"}}, "set by clusd"},
		{p{"Options": []string{"-p", "80:80"}}, "--NAME=VALUE"},
		{p{"Options": []string{"--env=A=b c", "--env=A=-x --rm", "-e A=b", "--health-cmd=curl -f x", "--volume=/a - b:/c -d:ro"}}, ""},
		{p{"Name": "_web"}, "not a valid"},
		{p{"Image": "--privileged"}, "not a valid image"},
		{p{"Options": []string{"--rm"}}, "set by clusd"},
	} {
		tooltest.WantValidation(t, []types.Kind{Kind()}, "Container", c.properties, c.want)
	}
}
