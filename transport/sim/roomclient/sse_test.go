package roomclient

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

// refusesBeats is a server whose stream is the pipe, and that has closed the connection by the time of its first beat.
type refusesBeats struct{ stream io.ReadCloser }

func (s refusesBeats) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet {
		return &http.Response{StatusCode: http.StatusOK, Body: s.stream}, nil
	}
	return &http.Response{StatusCode: http.StatusNotFound, Body: io.NopCloser(strings.NewReader(`{"detail":"not open"}`))}, nil
}

// A beat and the stream travel apart, so the refusal of a beat can overtake the frame that says why the connection was closed.
func TestRefusedBeatWaitsForTheLastFrame(t *testing.T) {
	for name, last := range map[string]string{
		"it comes":       "event: evicted\ndata: {\"code\":\"taken_over\"}\n\n",
		"it never comes": "",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in, out := io.Pipe()
				s, err := DialSSE(t.Context(), &Config{Endpoint: "http://rooms.test", HTTP: &http.Client{Transport: refusesBeats{in}}}, Open{})
				if err != nil {
					t.Fatal(err)
				}
				_, _ = io.WriteString(out, "event: connection_state\ndata: {\"generation\":1}\n\n")
				synctest.Wait()
				if s.RefusedBeat() == nil {
					t.Error("the refusal is not known while the stream goes on")
				}
				if last != "" {
					_, _ = io.WriteString(out, last)
					_ = out.Close()
				}
				<-s.Done()
				if c := s.closed; c.Beat == nil || c.Beat.Status != http.StatusNotFound || (c.Evicted != nil) != (last != "") {
					t.Errorf("ended by %+v", c)
				}
			})
		})
	}
}
