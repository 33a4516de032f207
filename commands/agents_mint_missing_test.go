package commands

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// Replicas that start together all succeed, and share one agent in one file that their group may read.
func TestMintIfMissingAtOnce(t *testing.T) {
	t.Parallel()
	data, path := appliancetest.ShortDir(t), filepath.Join(t.TempDir(), "web.env")
	serveForTest(t, data)
	var (
		group sync.WaitGroup
		outs  [4]bytes.Buffer
	)
	for i := range outs {
		group.Go(func() {
			opts := cli.NewOptions(cli.Stdio{Out: &outs[i], Err: io.Discard, Env: []string{"SIGNALBOX_DATA_DIR=" + data}}, cli.Assets{})
			if code := execute(t.Context(), opts, []string{"agents", "mint", "web", "--if-missing", "--out", path, "--group-readable", "--json"}); code != cli.ExitOK {
				t.Errorf("exit code %d: %s", code, &outs[i])
			}
		})
	}
	group.Wait()
	content, err := os.ReadFile(path)
	found := regexp.MustCompile(`Z4J_AGENT_ID=\W?([0-9a-f-]{36})`).FindSubmatch(content)
	if found == nil {
		t.Fatalf("the file holds no agent: %v", err)
	}
	id := string(found[1])
	minted := 0
	for i := range outs {
		minted += bytes.Count(outs[i].Bytes(), []byte(`"minted":true`))
		if !bytes.Contains(outs[i].Bytes(), []byte(id)) {
			t.Errorf("the file is for %s, and one was told %s", id, &outs[i])
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 || minted != 1 {
		t.Errorf("%d minted; the file: %v, %v", minted, info, err)
	}
}
