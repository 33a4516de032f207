package roomrunner

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAScriptWithoutInterpreterSaysWhatItNeeds(t *testing.T) {
	dir := t.TempDir()
	script := filepath.Join(dir, "bot")
	if err := os.WriteFile(script, []byte("echo hello\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := runProcess(t.Context(), []string{script}, nil, "", dir); !strings.Contains(fmt.Sprint(err), ScriptAdvice) {
		t.Errorf("error: %v", err)
	}
}
