package api

import (
	"slices"
	"testing"
)

func TestCredentialRoutesExist(t *testing.T) {
	t.Parallel()
	for _, name := range credentialRoutes {
		if !slices.ContainsFunc(routes(), func(rt route) bool { return rt.method+" "+rt.path == name }) {
			t.Errorf("%s is not a route: if it was renamed, the console no longer asks for the password there", name)
		}
	}
}
