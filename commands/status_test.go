package commands

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestStatusListsWhatNeedsAttention(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"degraded":[],"attention_truncated":true,"attention":[
			{"name":"nas","title":"archive daemon 3f2b is offline","next":"signalbox daemons show 3f2b"}]}`)
	}))
	defer server.Close()
	var out strings.Builder
	code := Execute(t.Context(), []string{"status", "--server", server.URL}, Stdio{Out: &out, Err: &out}, Assets{})
	want := regexp.MustCompile(`NEEDS ATTENTION.*\narchive daemon 3f2b is offline +nas +- +signalbox daemons show 3f2b\nand more`)
	if code != ExitOK || !want.MatchString(out.String()) {
		t.Errorf("exit code %d:\n%s", code, &out)
	}
}
