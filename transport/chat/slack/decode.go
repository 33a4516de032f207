package slack

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	api "github.com/slack-go/slack"
)

// What others write is not decoded by the library. Other apps do not keep to its types, and it refuses a whole page for one value.

const maxResponse = 64 << 20

// message has the fields that the bridge uses of a message, or of an event about one.
type message struct {
	Type, SubType, Channel, User, Username, Text string

	BotID           string `json:"bot_id"`
	Timestamp       string `json:"ts"`
	ThreadTimestamp string `json:"thread_ts"`
	LatestReply     string `json:"latest_reply"`
	ReplyCount      int    `json:"reply_count"`
	Edited          *struct {
		Timestamp string `json:"ts"`
	}
	Attachments []attachment
	Blocks      []block
	Files       []sharedFile
	Reactions   []struct {
		Name  string
		Users []string
	}
	Metadata struct {
		Payload struct{ Key string } `json:"event_payload"`
	}

	EventTimestamp   string   `json:"event_ts"`
	DeletedTimestamp string   `json:"deleted_ts"`
	FileID           string   `json:"file_id"`
	SubMessage       *message `json:"message"`
	PreviousMessage  *message `json:"previous_message"`
	Reaction         string
	Item             *message // that was reacted to
}

type sharedFile struct {
	ID, Name, Title, Mode, Mimetype string
	Size, Created                   int64

	IsExternal  bool   `json:"is_external"`
	URL         string `json:"url_private"`
	DownloadURL string `json:"url_private_download"`
	Shares      struct {
		Public, Private map[string][]struct {
			Timestamp string `json:"ts"`
		}
	}
}

type conversation struct {
	ID, Name string

	IsMember   bool `json:"is_member"`
	IsPrivate  bool `json:"is_private"`
	IsArchived bool `json:"is_archived"`
	NumMembers int  `json:"num_members"`
}

// response is that of any method that read calls.
type response struct {
	OK       bool
	Error    string
	Messages []message
	Channel  conversation
	Channels []conversation
	File     sharedFile
	Files    []sharedFile
	Paging   struct{ Pages int }
	Bot      struct {
		AppID string `json:"app_id"`
	}
	User struct {
		Name     string
		RealName string `json:"real_name"`
		IsBot    bool   `json:"is_bot"`
		Profile  struct {
			DisplayName string `json:"display_name"`
		}
	}
	Metadata struct {
		NextCursor string `json:"next_cursor"`
	} `json:"response_metadata"`
}

// decode skips values of an unexpected type.
func decode(raw []byte, into any) error {
	err := json.Unmarshal(raw, into)
	if _, skipped := errors.AsType[*json.UnmarshalTypeError](err); skipped {
		return nil
	}
	return err
}

// read calls a method of the Web API, and waits out rate limits.
func (s *Service) read(ctx context.Context, method string, query url.Values) (response, error) {
	return patiently(ctx, func() (response, error) { return s.readOnce(ctx, method, query) })
}

// readOnce returns the library's errors, which explain understands.
func (s *Service) readOnce(ctx context.Context, method string, query url.Values) (out response, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.base.String()+method, strings.NewReader(query.Encode()))
	if err != nil {
		return out, err
	}
	request.Header.Set("Authorization", "Bearer "+s.botToken)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := s.calls.Do(request)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	seconds, err := strconv.Atoi(resp.Header.Get("Retry-After"))
	if err == nil && resp.StatusCode == http.StatusTooManyRequests {
		return out, &api.RateLimitedError{RetryAfter: time.Duration(seconds) * time.Second}
	}
	if resp.StatusCode != http.StatusOK {
		return out, api.StatusCodeError{Code: resp.StatusCode}
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return out, err
	}
	if err := decode(raw, &out); err != nil || out.OK {
		return out, err
	}
	return out, api.SlackErrorResponse{Err: out.Error}
}
