package cli

import "testing"

func TestATestFindsNoInstalledService(t *testing.T) {
	if s := SystemStdio().Installed; s != nil {
		t.Fatalf("found %+v", s)
	}
}
