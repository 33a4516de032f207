package task

import (
	"bytes"

	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// MaskPrefix begins our mask and those of agents, such as [REDACTED:truncated].
const MaskPrefix = "[REDACTED"

// lossMarks are left by redaction, by the agent's limit on strings, and by Celery's limits on the length and depth of a repr.
var lossMarks = [...]string{MaskPrefix, " more bytes truncated]", `..."`, `"Ellipsis"`}

// WholeArguments reports whether both parts were recorded and show no sign of having been masked or cut.
func WholeArguments(args, kwargs []byte) bool {
	for _, mark := range lossMarks {
		if bytes.Contains(args, []byte(mark)) || bytes.Contains(kwargs, []byte(mark)) {
			return false
		}
	}
	return bytes.HasPrefix(args, []byte("[")) && bytes.HasPrefix(kwargs, []byte("{"))
}

const changedArgumentsAdvice = "The likely cause: the task changed its arguments before Celery stored them. " +
	"Check what the retry did, and add `keep_arguments` from the agent's setup instructions to your Celery app."

// changedArguments has sentences about the retries, to or from t, whose arguments are not those of their original although nobody gave
// others. Celery's agent takes them from the result backend, which is written after the task has had the chance to change them.
func changedArguments(tx store.Reader, projectNo int64, t *Task) (sentences []string, err error) {
	if t.Engine != "celery" || !WholeArguments(t.Args, t.Kwargs) {
		return nil, nil
	}
	retries, err := retriesOf(tx, projectNo, t.Engine, t.TaskID, maxRetries)
	if err != nil {
		return nil, err
	}
	made, err := RetryThatMade(tx, projectNo, t.Engine, t.TaskID)
	if err != nil {
		return nil, err
	}
	if made != nil {
		retries = append(retries, *made)
	}
	for _, r := range retries {
		otherID, sentence := r.NewTaskID, "Its retry celery:"+r.NewTaskID+" got different arguments, although none were given."
		if r.TaskID != t.TaskID {
			otherID, sentence = r.TaskID, "It is a retry of celery:"+r.TaskID+", but got different arguments, although none were given."
		}
		other, err := Select(tx, projectNo, t.Engine, otherID)
		if store.NoRowIsZero(err) != nil {
			return nil, err
		}
		if !WholeArguments(other.Args, other.Kwargs) || !differ(t.Args, other.Args) && !differ(t.Kwargs, other.Kwargs) {
			continue
		}
		given, err := retryGaveArguments(tx, r.ID)
		if err != nil {
			return nil, err
		}
		if !given {
			sentences = append(sentences, sentence)
		}
	}
	if len(sentences) > 0 {
		sentences = append(sentences, changedArgumentsAdvice)
	}
	return sentences, nil
}

// differ ignores the order of keys, which a result backend need not keep.
func differ(a, b []byte) bool {
	a, errA := rawjson.Canonical(a)
	b, errB := rawjson.Canonical(b)
	return errA == nil && errB == nil && !bytes.Equal(a, b)
}
