package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

// tieredTests is a package whose tests log each run. Its TestShared is slow only in the package named mixed.
const tieredTests = `package PACKAGE

import (
	"os"
	"testing"
)

func ran(t *testing.T) {
	log, _ := os.OpenFile("../ran", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	log.WriteString("PACKAGE." + t.Name() + "\n")
}

func slow(t *testing.T) {
	if testing.Short() {
		t.Skip("` + needs.TimeReason + `")
	}
}

func TestSlow(t *testing.T) {
	slow(t)
	ran(t)
}

func TestShared(t *testing.T) {
	if "PACKAGE" == "mixed" {
		slow(t)
	}
	ran(t)
}
`

func TestTheTiersRunEachTestOnce(t *testing.T) {
	needs.Time(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	script, err := filepath.Abs("../../../.ci/listed-tests")
	must(err)
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("SIGNALBOX_LEFT_OUT", dir)
	must(os.WriteFile("go.mod", []byte("module signalbox\n"), 0o600))
	var want []string
	for _, name := range []string{"heavy", "light", "mixed"} {
		must(os.Mkdir(name, 0o700))
		must(os.WriteFile(name+"/a_test.go", []byte(strings.ReplaceAll(tieredTests, "PACKAGE", name)), 0o600))
		want = append(want, name+".TestShared", name+".TestSlow")
	}

	const goTest = "go test -json -vet=off -count=1 "
	var out strings.Builder
	must(run(strings.Fields("-packages 2 -without signalbox/heavy "+goTest+"-short ./light ./mixed"), &out))
	const lastLine = "\nLeft out: 3 slow tests, and the packages heavy. `make test-all` runs them too.\n"
	if !strings.Contains(out.String(), "[  2/2] ok") || !strings.HasSuffix(out.String(), lastLine) {
		t.Errorf("the quick run lacks its progress or its last line:\n%s", &out)
	}
	must(run(append(strings.Fields(goTest), "-exec", "'"+script+"' ../slow", "./..."), &out))

	log, err := os.ReadFile("ran")
	must(err)
	got := slices.Sorted(strings.FieldsSeq(string(log)))
	if !slices.Equal(got, want) {
		t.Errorf("ran %v, want %v", got, want)
	}
}
