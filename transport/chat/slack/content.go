package slack

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/appliance/room/bridge/chat"
)

// attachment is a forwarded message, a pasted table, a link's preview, or part of another app's message.
type attachment struct {
	Pretext, Title, Text, Fallback string

	Author   string `json:"author_name"`
	IsShare  bool   `json:"is_share"`
	FromURL  string `json:"from_url"`
	AppURL   string `json:"app_unfurl_url"`
	ImageURL string `json:"image_url"`
	Fields   []struct{ Title, Value string }
	Blocks   []block
	Files    []sharedFile
}

// block is a block, or any element or text object inside one.
type block struct {
	Type, URL, Name string
	UserID          string `json:"user_id"`
	Text            any    // a string, or a text object
	Elements        []block
	Fields          []block
	Rows            [][]block
	Accessory       *block
}

// content is what a message says, in Slack's mrkdwn.
type content struct {
	own       string   // what its sender typed
	quoted    []string // what came with it, whose mentions are not the sender's
	files     []sharedFile
	uncarried []string
}

// contentOf leaves out the previews of links, which Slack adds later and whose links are in the text.
func contentOf(m *message) content {
	c := content{own: m.Text, files: slices.Clone(m.Files)}
	isTyped := func(b block) bool { return b.Type == "rich_text" && m.Text != "" } // the text repeats it
	blocks := c.blocksText(slices.DeleteFunc(slices.Clone(m.Blocks), isTyped))
	if m.BotID != "" && strings.Contains(blocks, c.own) { // an app's text is only for notifications
		c.own = ""
	}
	c.quote(blocks)
	for _, a := range m.Attachments {
		if isPreview := !a.IsShare && a.FromURL+a.AppURL != ""; !isPreview || m.Text == "" {
			c.quote(c.attachmentText(a))
		}
	}
	return c
}

func (c *content) quote(text string) {
	if text != "" {
		c.quoted = append(c.quoted, text)
	}
}

func (c content) saysTheSame(other content) bool {
	return c.own == other.own && slices.Equal(c.quoted, other.quoted)
}

func (c *content) attachmentText(a attachment) string {
	lines := []string{a.Pretext, a.Title, a.Text}
	for _, f := range a.Fields {
		lines = append(lines, joinParts(": ", f.Title, f.Value))
	}
	if !a.IsShare || a.Text == "" {
		lines = append(lines, c.blocksText(a.Blocks))
	}
	if a.ImageURL != "" {
		c.leaveOut("image")
	}
	c.files = append(c.files, a.Files...)
	text := cmp.Or(joinParts("\n", lines...), a.Fallback)
	if a.IsShare {
		return joinParts("\n", "Forwarded from "+escape(cmp.Or(plainName(a.Author), "another conversation"))+":", text)
	}
	return text
}

func (c *content) blocksText(blocks []block) string { return c.joinBlocks("\n", blocks) }

func (c *content) joinBlocks(separator string, blocks []block) string {
	var parts []string
	for _, b := range blocks {
		parts = append(parts, c.blockText(b))
	}
	return joinParts(separator, parts...)
}

func (c *content) blockText(b block) string {
	text, _ := b.Text.(string)
	if object, ok := b.Text.(map[string]any); ok {
		text, _ = object["text"].(string)
	}
	switch b.Type {
	case "mrkdwn", "plain_text", "header", "divider":
		return text
	case "text", "raw_text", "markdown":
		return escape(text)
	case "section":
		if b.Accessory != nil {
			c.leaveOut(b.Accessory.Type)
		}
		return joinParts("\n", text, c.blocksText(b.Fields))
	case "context":
		return c.joinBlocks(" ", b.Elements)
	case "rich_text", "rich_text_list":
		return c.blocksText(b.Elements)
	case "rich_text_section", "rich_text_quote", "rich_text_preformatted":
		return c.joinBlocks("", b.Elements)
	case "link":
		return joinParts(" ", escape(text), "<"+escape(b.URL)+">")
	case "user":
		return "<@" + b.UserID + ">"
	case "emoji":
		return ":" + b.Name + ":"
	case "table":
		return c.tableText(b.Rows)
	}
	c.leaveOut(b.Type)
	return ""
}

// tableText keeps empty cells, so that each value stays in its column.
func (c *content) tableText(rows [][]block) string {
	lines := []string{fence}
	for _, row := range rows {
		var cells []string
		for _, cell := range row {
			cells = append(cells, strings.ReplaceAll(c.blockText(cell), "\n", " "))
		}
		lines = append(lines, strings.Join(cells, " | "))
	}
	return strings.Join(append(lines, fence), "\n")
}

// uncarriedKinds name the types of blocks and elements that a room has no equivalent of.
var uncarriedKinds = map[string]string{"": "", "image": "an image", "video": "a video", "actions": "buttons", "button": "buttons",
	"input": "a form", "file": "a remote file", "call": "a call", "broadcast": "a mention", "usergroup": "a mention", "channel": "a mention"}

func (c *content) leaveOut(blockType string) {
	kind, known := uncarriedKinds[blockType]
	if !known {
		kind = "content of another kind"
	}
	if kind != "" && !slices.Contains(c.uncarried, kind) {
		c.uncarried = append(c.uncarried, kind)
	}
}

func joinParts(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

// markdown quotes what came with the sender's words. Its @ become full-width ones, since the protocol counts a mention even in a quote.
func (c content) markdown(user func(id string) chat.User) (string, []chat.Mention) {
	own, mentions := toMarkdown(c.own, user)
	paragraphs := []string{own}
	for _, source := range c.quoted {
		text, _ := toMarkdown(source, user)
		paragraphs = append(paragraphs, "> "+strings.NewReplacer("@", "＠", "\n", "\n> ").Replace(text))
	}
	if len(c.uncarried) > 0 {
		paragraphs = append(paragraphs, "*(Not copied from Slack: "+strings.Join(c.uncarried, ", ")+".)*")
	}
	return joinParts("\n\n", paragraphs...), mentions
}
