package source

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/poll"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// values returns the value of each parameter of an API.
func (s Source) values(wrong *fault.Fields, api *poll.API) map[string]string {
	names := slices.Sorted(maps.Keys(api.Parameters))
	values := map[string]string{}
	maps.Copy(values, api.Parameters)
	common := map[string]string{"url": s.URL, "tenant": s.Tenant, "workspace": s.Workspace}
	fieldOf := func(name string) string {
		if _, ok := common[name]; ok {
			return name
		}
		return "with." + name
	}
	for _, given := range []map[string]string{s.With, common} {
		for _, name := range slices.Sorted(maps.Keys(given)) {
			switch {
			case given[name] == "":
			case !slices.Contains(names, name):
				wrong.Add(fieldOf(name), "", "is unknown: "+s.Poll+" has the parameters "+strings.Join(names, ", "))
			case strings.HasSuffix(name, "url"):
				values[name] = strings.TrimSuffix(given[name], "/")
			default:
				values[name] = given[name]
			}
		}
	}
	for _, name := range names {
		if values[name] == "" {
			wrong.Add(fieldOf(name), "", "is required for "+s.Poll)
		}
	}
	switch {
	case api.OAuth != nil && (s.ClientID == "" || s.ClientSecretFile == ""):
		wrong.Add("client_id", "", "is required for "+s.Poll+", together with client_secret_file")
	case api.OAuth == nil && s.ClientID+s.ClientSecretFile != "":
		wrong.Add("client_id", "", "is not allowed for "+s.Poll+": use headers_file, or user and password_file")
	}
	return values
}

// pollClient reads the description of the API and the credentials.
func (s Source) pollClient(now func() time.Time) (c poll.Client, err error) {
	if c.API, err = poll.Load(s.Poll); err != nil {
		return c, err
	}
	var wrong fault.Fields
	if c.Values, c.ClientID, c.Now = s.values(&wrong, c.API), s.ClientID, now; len(wrong) > 0 {
		return c, wrong.Err("the source is not valid")
	}
	if s.ClientSecretFile != "" {
		if c.ClientSecret, err = readSecret("client_secret_file", s.ClientSecretFile); err != nil {
			return c, err
		}
	}
	transport, header, err := s.connection()
	c.HTTP, c.Header, c.Overlap = &http.Client{Transport: transport}, header, s.Overlap.Duration()
	return c, err
}

// FirstPosition returns the position from which a poll reads the history of the source.
func (s Source) FirstPosition(now time.Time) poll.Position {
	return poll.Position{Covered: now.Add(s.Overlap.Duration() - s.History.Duration()), IsFirst: true}
}

// PollOnce is [poll.Client.Poll] with converted records. It reads the files of the source each time, so that new
// credentials apply at once.
func (s Source) PollOnce(ctx context.Context, o sensor.Options, at poll.Position, memory *poll.Memory,
	now func() time.Time, handle func([]sensor.Record, poll.Position) error) (poll.Position, error) {
	c, err := s.pollClient(now)
	if err != nil {
		return at, err
	}
	defer c.HTTP.CloseIdleConnections()
	return c.Poll(ctx, at, memory, func(page []json.RawMessage, after poll.Position) error {
		records := make([]sensor.Record, len(page))
		for i, data := range page {
			var compact bytes.Buffer
			if err := json.Compact(&compact, data); err != nil {
				return fmt.Errorf("reading a record: %w", err)
			}
			if records[i] = sensor.Convert(compact.Bytes(), o); lacksIdentity(records[i]) {
				records[i].Alert.ExternalID = fmt.Sprintf("poll:%x", sha256.Sum256(compact.Bytes()))
			}
		}
		return handle(records, after)
	})
}
