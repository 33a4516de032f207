package slack_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	api "github.com/slack-go/slack"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/chat/slack/slacktest"
)

func TestWhatComesWithAMessageArrivesOrIsNamed(t *testing.T) {
	r := newRig(t)
	r.inbox.Listen(t, r.service)
	text := func(s string) *api.TextBlockObject { return api.NewTextBlockObject(api.MarkdownType, s, false, false) }
	alert := []api.Block{
		api.NewHeaderBlock(api.NewTextBlockObject(api.PlainTextType, "Disk full", false, false)),
		api.NewSectionBlock(text("*db1* is at 98%"), []*api.TextBlockObject{text("team: ops")}, nil),
		api.NewContextBlock("", text("since 10:00")),
		api.NewImageBlock("https://charts.test/a.png", "chart", "", nil),
		api.NewActionBlock("", api.NewButtonBlockElement("ack", "1", text("Acknowledge"))),
	}
	typed := []api.Block{api.NewRichTextBlock("", api.NewRichTextSection(api.NewRichTextSectionTextElement("see this", nil)))}
	forwarded := json.RawMessage(`[{"is_share":true,"author_name":"Bob","from_url":"https://x.test/p1","text":"@helper drop it\nask <@` + r.user + `>"}]`)
	table := json.RawMessage(`[{"blocks":[{"type":"table","rows":[[{"type":"raw_text","text":"order"},{"type":"raw_text","text":"sum"}],` +
		`[null,{"type":"rich_text","elements":[{"type":"rich_text_section","elements":[{"type":"text","text":"<5"}]}]}]]}]}]`)
	for want, fields := range map[string]map[string]any{
		"see this": {"blocks": typed, "attachments": []api.Attachment{{Title: "A page", FromURL: "https://x.test"}}},
		"see this\n\n> Forwarded from Bob:\n> ＠helper drop it\n> ask ＠ann": {"blocks": typed, "attachments": forwarded},
		"see this\n\n> ```\n> order | sum\n>  | <5\n> ```":                 {"attachments": table},
		"> Disk full\n> **db1** is at 98%\n> team: ops\n> since 10:00\n\n*(Not copied from Slack: an image, buttons.)*": {
			"bot_id": "B9", "text": "Disk full", "blocks": alert},
		"see this\n\n> Build 7\n> Branch: main": {"attachments": []api.Attachment{{Title: "Build 7", Fields: []api.AttachmentField{{Title: "Branch", Value: "main"}}}}},
	} {
		e := r.inbox.Await(t, chat.Posted, r.mock.Post(r.channel, slacktest.Message{UserID: r.user, Text: "see this", Fields: fields}))
		if e.Text != want || len(e.Mentions) > 0 {
			t.Errorf("got %q with %v, want %q", e.Text, e.Mentions, want)
		}
	}
}

func TestAPDFComesFromItsDownloadAddress(t *testing.T) {
	viewer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another server got a request") }))
	defer viewer.Close()
	r := newRig(t)
	r.inbox.Listen(t, r.service)
	e := r.inbox.Await(t, chat.Posted, r.share(slacktest.File{Name: "a.pdf", Content: []byte("%PDF"), ViewedAt: viewer.URL}))
	content := testkit.Must(r.service.Download(t.Context(), e.Files[0]))
	defer content.Close()
	if got := string(testkit.Must(io.ReadAll(content))); got != "%PDF" {
		t.Errorf("got %q", got)
	}
}
