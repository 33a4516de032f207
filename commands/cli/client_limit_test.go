package cli

import (
	"errors"
	"net/http"
	"strings"
	"testing"
)

func TestLimitOfAProxyIsNotTakenForOurs(t *testing.T) {
	err := (&Client{}).Refusal(&http.Response{StatusCode: http.StatusRequestEntityTooLarge}, []byte("<html>413</html>"))
	var api *APIError
	if !errors.As(err, &api) || !strings.Contains(api.Hint, "client_max_body_size") {
		t.Errorf("%#v", err)
	}
}
