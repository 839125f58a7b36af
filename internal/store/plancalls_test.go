package store_test

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	opened := func(f func(context.Context, *store.Store, string) error) []func(context.Context, *store.Store) error {
		return []func(context.Context, *store.Store) error{func(ctx context.Context, s *store.Store) error {
			const id = "0195512a-f400-7000-8000-000000000001"
			if _, err := dbtest.WriteCase(ctx, s, dbtest.Own.ID, id, id,
				dbtest.OpenedAs("Beacon", federation.High)); err != nil {
				return err
			}
			return f(ctx, s, id)
		}}
	}
	moreCalls["WriteCase"] = opened(func(ctx context.Context, s *store.Store, id string) error {
		_, err := dbtest.WriteCase(ctx, s, dbtest.Own.ID, id, "", dbtest.Invited("site-b"))
		return err
	})
	moreCalls["Case"] = opened(func(ctx context.Context, s *store.Store, id string) error {
		_, err := s.Case(ctx, id)
		return err
	})
	moreCalls["VoidEntries"] = opened(func(ctx context.Context, s *store.Store, id string) error {
		_, err := s.VoidEntries(ctx, id)
		return err
	})
	moreCalls["CaseEntries"] = opened(func(ctx context.Context, s *store.Store, id string) error {
		_, _, err := s.CaseEntries(ctx, id, id, 10)
		return err
	})
	moreCalls["LogReaders"] = opened(func(ctx context.Context, s *store.Store, id string) error {
		_, err := s.LogReaders(ctx, dbtest.Own.ID, id)
		return err
	})
	moreCalls["DeleteClosedCases"] = opened(func(ctx context.Context, s *store.Store, id string) error {
		if _, err := dbtest.WriteCase(ctx, s, dbtest.Own.ID, id, "", dbtest.ClosedCase(true)); err != nil {
			return err
		}
		_, err := s.DeleteClosedCases(ctx, dbtest.After(time.Hour), 20)
		return err
	})
	withAlert := federation.Case{Closed: true, Owner: dbtest.Own.ID, TLP: federation.TLPAmber, Alerts: []federation.CaseAlert{
		{CaseAlertBody: federation.CaseAlertBody{Origin: "site-b", ID: "1", Copy: &federation.Alert{}}},
	}}
	moreCalls["AlertsOfCase"] = opened(func(ctx context.Context, s *store.Store, _ string) error {
		_, err := s.AlertsOfCase(ctx, withAlert)
		return err
	})
	moreCalls["RequestClosing"] = opened(func(ctx context.Context, s *store.Store, _ string) error {
		return s.RequestClosing(ctx, dbtest.Own.ID, withAlert, dbtest.T0)
	})
	moreCalls["DecideClosures"] = opened(func(ctx context.Context, s *store.Store, _ string) error {
		return closeRequested(ctx, s, dbtest.Own.ID, federation.Gates{}, nil)
	})
}

func init() {
	export := func(q federation.WorkQuery) func(context.Context, *store.Store) error {
		q.Limit = 100
		return func(ctx context.Context, s *store.Store) error {
			_, _, err := s.ExportAlerts(ctx, q, dbtest.After(time.Hour))
			return err
		}
	}
	moreCalls["ExportAlerts"] = []func(context.Context, *store.Store) error{
		export(federation.WorkQuery{}), export(federation.WorkQuery{State: federation.WorkOpen}),
		export(federation.WorkQuery{Severity: federation.High, Origin: federation.OriginPeers}),
	}
}

func init() {
	of := []federation.Indicator{dbtest.WatchedFor("203.0.113.7", "")}
	moreCalls["AddIndicators"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		_, err := s.AddIndicators(ctx, dbtest.Own.ID, of, dbtest.T0)
		return err
	}}
	moreCalls["ImportIndicators"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		listed := []federation.Indicator{dbtest.WatchedFor("203.0.113.8", "feed")}
		_, _, err := s.ImportIndicators(ctx, dbtest.Own.ID, listed, dbtest.T0)
		return err
	}}
	moreCalls["PreviewImport"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		listed := []federation.Indicator{dbtest.WatchedFor("203.0.113.8", "feed")}
		_, _, err := s.PreviewImport(ctx, dbtest.Own.ID, listed, dbtest.T0)
		return err
	}}
	moreCalls["PreviewRemoval"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		listed := []federation.Indicator{dbtest.WatchedFor("203.0.113.8", "feed")}
		_, err := s.PreviewRemoval(ctx, dbtest.Own.ID, "feed", listed, dbtest.T0)
		return err
	}}
	moreCalls["CompareNewAlerts"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		return s.CompareNewAlerts(ctx, dbtest.T0.Add(time.Second))
	}}
	moreCalls["OnlyInRestrictedAlerts"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		_, err := s.OnlyInRestrictedAlerts(ctx, []federation.SearchTerm{{Type: federation.IP, Value: "203.0.113.7"}})
		return err
	}}
	moreCalls["SearchIndicatorsAgain"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		return s.SearchIndicatorsAgain(ctx, dbtest.T0)
	}}
}

func init() {
	all := []federation.AlertFilter{
		{Sort: federation.OldestFirst}, {Sort: federation.HighestSeverityFirst}, {Sort: federation.LatestChangeFirst},
		{Sort: federation.HighestSeverityFirst, Status: federation.New},
		{Sort: federation.LatestChangeFirst, Source: "wazuh"},
		federation.AlertFilter{Sort: federation.OldestFirst}.WithValues("high,low", "new,triaged", ""),
	}
	for _, f := range all {
		orderedLists = append(orderedLists, f)
		f.After = f.Position(federation.Alert{
			ID: "x", CreatedAt: dbtest.After(time.Hour), UpdatedAt: dbtest.After(time.Hour), Severity: federation.High,
		})
		orderedLists = append(orderedLists, f)
	}
}

func init() {
	one := func(f func(context.Context, *store.Store) error) []func(context.Context, *store.Store) error {
		return []func(context.Context, *store.Store) error{f}
	}
	late := dbtest.After(1000 * time.Hour)
	maps.Copy(moreCalls, map[string][]func(context.Context, *store.Store) error{
		"AddMuteRule": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.AddMuteRule(ctx, "other", federation.NewMuteRule{Source: "none", Until: late}, late)
			return err
		}),
		"ApplyMuteRules": one(muteAndReturn),
		"DeleteMuteRule": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteMuteRule(ctx, "other", late)
			return err
		}),
		"MuteRules": one(func(ctx context.Context, s *store.Store) error { _, err := s.MuteRules(ctx); return err }),
		"PreviewMuteRule": one(func(ctx context.Context, s *store.Store) error {
			limits := dbtest.DB(s).SearchLimits
			defer func() { dbtest.DB(s).SearchLimits = limits }()
			dbtest.DB(s).SearchLimits.Counted = big / 20 // a small part of the table, as in a large one
			_, err := s.PreviewMuteRule(ctx, federation.NewMuteRule{Source: "wazuh"}, late)
			return err
		}),
	})
}

// muteAndReturn mutes the first open alerts and returns them to the queue.
func muteAndReturn(ctx context.Context, s *store.Store) error {
	at := dbtest.After(1000 * time.Hour)
	if _, err := s.AddMuteRule(ctx, "rule", federation.NewMuteRule{Source: "sensor", Until: at.Add(time.Hour)},
		at); err != nil {
		return err
	}
	if _, err := s.ApplyMuteRules(ctx, dbtest.Own.ID, at); err != nil {
		return err
	}
	if _, err := s.DeleteMuteRule(ctx, "rule", at); err != nil {
		return err
	}
	_, err := s.ApplyMuteRules(ctx, dbtest.Own.ID, at)
	return err
}

func init() {
	moreCalls["LastRecordOf"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		_, err := s.LastRecordOf(ctx, "wazuh")
		return err
	}}
	moreCalls["LastRecordUpTo"] = moreCalls["LastRecordOf"]
}

func init() {
	one := func(f func(context.Context, *store.Store) error) []func(context.Context, *store.Store) error {
		return []func(context.Context, *store.Store) error{f}
	}
	moreCalls["ApplyPolicy"] = one(func(ctx context.Context, s *store.Store) error {
		s.FollowPolicy(dbtest.Own.ID, false) // the following calls use the policy
		data, sum := dbtest.FileContent(1, 7)
		if _, err := s.StoreFilePart(ctx, logdb.FilePart{File: sum, Data: data}, dbtest.T0); err != nil {
			return err
		}
		if err := s.FinishFile(ctx, sum, sum, int64(len(data)), dbtest.T0); err != nil {
			return err
		}
		e, err := s.PublishPolicy(ctx, dbtest.Own.ID, "baseline", dbtest.PolicyFiles(), dbtest.T0)
		if err != nil {
			return err
		}
		return s.ApplyPolicy(ctx, e, federation.Policy{Mute: []federation.NewMuteRule{{Asset: "none", Until: dbtest.T0}}},
			dbtest.T0)
	})
	moreCalls["PublishPolicyBody"] = one(func(ctx context.Context, s *store.Store) error {
		_, err := s.PublishPolicyBody(ctx, dbtest.Own.ID, federation.PolicyBody{Name: "a", Files: dbtest.PolicyFiles()}, dbtest.T0)
		return err
	})
	moreCalls["PublishPolicy"] = one(func(ctx context.Context, s *store.Store) error {
		_, err := s.PublishPolicy(ctx, dbtest.Own.ID, "baseline", dbtest.PolicyFiles(), dbtest.T0)
		return err
	})
	moreCalls["NewestPolicy"] = one(func(ctx context.Context, s *store.Store) error {
		_, _, err := s.NewestPolicy(ctx, dbtest.Own.ID)
		return err
	})
	moreCalls["HighestPolicy"] = one(func(ctx context.Context, s *store.Store) error {
		_, err := s.HighestPolicy(ctx, dbtest.Own.ID)
		return err
	})
	moreCalls["TryPolicy"] = one(func(ctx context.Context, s *store.Store) error {
		limits := dbtest.DB(s).SearchLimits
		defer func() { dbtest.DB(s).SearchLimits = limits }()
		dbtest.DB(s).SearchLimits.Tried = big / 20 // a small part of the table, as in a large one
		_, err := s.TryPolicy(ctx, dbtest.Own.ID, dbtest.EveryGate, federation.Policy{}, dbtest.T0)
		return err
	})
	moreCalls["TryPolicyFor"] = one(func(ctx context.Context, s *store.Store) error {
		limits := dbtest.DB(s).SearchLimits
		defer func() { dbtest.DB(s).SearchLimits = limits }()
		dbtest.DB(s).SearchLimits.Tried = big / 20
		_, err := s.TryPolicyFor(ctx, dbtest.Own.ID, "site-b", dbtest.EveryGate, true, federation.Policy{}, dbtest.T0)
		return err
	})
	moreCalls["FindForPeer"] = one(func(ctx context.Context, s *store.Store) error {
		_, err := s.FindForPeer(ctx, dbtest.Own.ID, dbtest.EveryGate, false, match.Indicator(federation.Asset, "none"), time.Time{})
		return err
	})
}

func init() {
	moreCalls["BriefAlerts"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		_, err := s.BriefAlerts(ctx, []string{"a", "b"}, []federation.Severity{federation.High})
		return err
	}}
	moreCalls["ShiftReport"] = []func(context.Context,
		*store.Store) error{func(ctx context.Context, s *store.Store) error {
		limits := dbtest.DB(s).SearchLimits
		defer func() { dbtest.DB(s).SearchLimits = limits }()
		dbtest.DB(s).SearchLimits.Counted = big / 200 // a report considers a small part of the table, as in a large one
		_, err := s.ShiftReport(ctx, dbtest.Own.ID, federation.ReportPeriod{
			From: dbtest.After(9900 * time.Second), To: dbtest.After(9950 * time.Second),
		})
		return err
	}}
}

func init() {
	moreCalls["DeriveAgain"] = []func(context.Context, *store.Store) error{func(ctx context.Context, s *store.Store) error {
		_, err := s.DeriveAgain(ctx, dbtest.Own.ID, dbtest.T0)
		return err
	}}
	moreCalls["RestoreStatuses"] = []func(context.Context, *store.Store) error{func(ctx context.Context, s *store.Store) error {
		return s.RestoreStatuses(ctx, dbtest.Own.ID, dbtest.T0)
	}}
}

func init() {
	type call = func(context.Context, *store.Store) error
	moreCalls["DeleteAlertsClosedAtOrigin"] = []call{func(ctx context.Context, s *store.Store) error {
		_, err := s.DeleteAlertsClosedAtOrigin(ctx, dbtest.After(time.Hour), dbtest.After(time.Hour), 20)
		return err
	}}
	moreCalls["MarkExcluded"] = []call{func(ctx context.Context, s *store.Store) error {
		return s.MarkExcluded(ctx, "site-b", []string{"1"}, dbtest.T0)
	}}
}

func init() {
	add := func(name string, call func(context.Context, *store.Store) error) {
		moreCalls[name] = append(moreCalls[name], call)
	}
	selection := func(text string) (querydb.Selection, error) {
		q, err := query.Parse(text, dbtest.T0, "")
		return querydb.Selection{Query: q, Own: dbtest.Own.ID}, err
	}
	for _, text := range []string{"severity:high", "status:new severity:high", "source:wazuh", "ioc:203.0.113.0/24",
		"field.team:finance,legal", "status:new field.team:*", "verdict:>=suspicious", "status:needs_work severity:high"} {
		add("QueryAlerts", func(ctx context.Context, s *store.Store) error {
			of, err := selection(text)
			_, queryErr := s.QueryAlerts(ctx, of, querydb.PageRequest{})
			return errors.Join(err, queryErr)
		})
	}
	add("GroupAlerts", func(ctx context.Context, s *store.Store) error {
		of, err := selection("status:new")
		_, groupErr := s.GroupAlerts(ctx, of, query.Source, 10)
		return errors.Join(err, groupErr)
	})
	add("MatchingIDs", func(ctx context.Context, s *store.Store) error {
		of, err := selection("asset:ws-1")
		_, matchErr := s.MatchingIDs(ctx, of, []string{"x"})
		return errors.Join(err, matchErr)
	})
	add("ResultColumns", func(ctx context.Context, s *store.Store) error { _, err := s.ResultColumns(ctx); return err })
	add("KnownSensors", func(ctx context.Context, s *store.Store) error { _, err := s.KnownSensors(ctx); return err })
	add("AlertSources", func(ctx context.Context, s *store.Store) error { _, err := s.AlertSources(ctx); return err })
	add("IndexWords", func(ctx context.Context, s *store.Store) error { _, err := s.IndexWords(ctx, 2); return err })
	add("AddMarkKeys", func(ctx context.Context, s *store.Store) error { _, err := s.AddMarkKeys(ctx, 100); return err })
	add("FindMatches", func(ctx context.Context, s *store.Store) error {
		_, err := s.FindMatches(ctx, "", match.Indicator("ip", "203.0.113.0/24"), dbtest.T0)
		return err
	})
	newest := func(ctx context.Context, s *store.Store) (id string, err error) {
		page, err := s.ListAlerts(ctx, federation.AlertFilter{Page: federation.Page{Limit: 1}})
		if err != nil {
			return "", err
		}
		return page.Items[0].ID, nil
	}
	add("RelatedAlerts", func(ctx context.Context, s *store.Store) error {
		id, err := newest(ctx, s)
		_, relatedErr := s.RelatedAlerts(ctx, dbtest.Own.ID, id)
		return errors.Join(err, relatedErr)
	})
	add("CaseOfAlerts", func(ctx context.Context, s *store.Store) error {
		id, err := newest(ctx, s)
		_, caseErr := s.CaseOfAlerts(ctx, dbtest.Own.ID, []string{id})
		return errors.Join(err, caseErr)
	})
	add("People", func(ctx context.Context, s *store.Store) error { _, err := s.People(ctx, dbtest.Own.ID); return err })
	add("IndicatorsInAlerts", func(ctx context.Context, s *store.Store) error {
		_, err := s.IndicatorsInAlerts(ctx, []string{"x"}, dbtest.T0)
		return err
	})
}

func init() {
	moreCalls["IDsWithSource"] = []func(context.Context, *store.Store) error{func(ctx context.Context, s *store.Store) error {
		_, err := s.IDsWithSource(ctx, []string{"a", "b"}, federation.FunctionPrefix)
		return err
	}}
}

func init() {
	type calls = []func(context.Context, *store.Store) error
	maps.Copy(moreCalls, map[string]calls{
		"HasUnforwarded": {func(ctx context.Context, s *store.Store) error {
			_, err := s.HasUnforwarded(ctx, "site-b")
			return err
		}},
		"OldChanges": {func(ctx context.Context, s *store.Store) error {
			span := federation.Span{After: federation.Mark{At: dbtest.T0}, Until: dbtest.After(time.Minute)}
			_, err := s.OldChanges(ctx, dbtest.Days(1), span, func(federation.Alert, bool) {})
			return err
		}},
		"ForwardEntries": {func(ctx context.Context, s *store.Store) error { return s.ForwardEntries(ctx, "site-b") }},
	})
}

// callsWithoutOrigin returns the calls for the work on alerts whose origin is away.
func callsWithoutOrigin(own, received federation.Alert) map[string][]func(context.Context, *store.Store) error {
	q := audiencedb.SignedQuery{Own: dbtest.Own.ID, Origin: "site-b", Peer: "site-c"}
	return map[string][]func(context.Context, *store.Store) error{
		"AlertReaders": {func(ctx context.Context, s *store.Store) error {
			_, errOwn := s.AlertReaders(ctx, q.Own, own.ID, federation.Gates{})
			_, err := s.AlertReaders(ctx, q.Own, received.ID, federation.Gates{})
			return errors.Join(errOwn, err)
		}},
		"EachSigned": {func(ctx context.Context, s *store.Store) error {
			span := federation.Span{After: federation.Mark{At: dbtest.T0}, Until: dbtest.After(time.Minute)}
			return s.EachSigned(ctx, q, span, func(federation.Held) bool { return true })
		}},
		"SignedMessages": {func(ctx context.Context, s *store.Store) error {
			_, _, err := s.SignedMessages(ctx, q, []federation.Held{{ID: "1", RaisedAt: dbtest.T0}}, 1000)
			return err
		}},
		"ReceiveBatch": {func(ctx context.Context, s *store.Store) error {
			_, err := s.ReceiveBatch(ctx, intake.ReceivedBatch{Alerts: []federation.Alert{received}, IsLate: true})
			return err
		}},
	}
}

func init() {
	for _, text := range []string{"status:new -origin:peers received:>10m", "severity:high status:new owner:none"} {
		moreCalls["TallyRules"] = append(moreCalls["TallyRules"], func(ctx context.Context, s *store.Store) error {
			defer smallWindows(s)()
			terms, err := query.ParseStored(text, dbtest.After(time.Hour))
			if err == nil {
				_, _, err = s.TallyRules(ctx, querydb.Selection{Query: terms, Own: dbtest.Own.ID})
			}
			return err
		})
	}
}

func init() {
	type call = func(context.Context, *store.Store) error
	moreCalls["UnmarkExcluded"] = []call{func(ctx context.Context, s *store.Store) error {
		return s.UnmarkExcluded(ctx, "site-b", []string{"1"})
	}}
	moreCalls["ExcludedCopies"] = []call{func(ctx context.Context, s *store.Store) error {
		_, err := s.ExcludedCopies(ctx, "site-c")
		return err
	}}
	moreCalls["CopiesByHash"] = []call{func(ctx context.Context, s *store.Store) error {
		_, err := s.CopiesByHash(ctx, "site-c", []string{federation.ReplayHash("site-c", "1")}, dbtest.T0)
		return err
	}}
	moreCalls["WithoutErasedAlerts"] = []call{func(ctx context.Context, s *store.Store) error {
		_, err := s.WithoutErasedAlerts(ctx, "site-a", []string{"1"})
		return err
	}}
	moreCalls["AlertsOfFindings"] = []call{func(ctx context.Context, s *store.Store) error {
		_, err := s.AlertsOfFindings(ctx, []string{"1"})
		return err
	}}
	moreCalls["TakeBackCopies"] = []call{func(ctx context.Context, s *store.Store) error {
		_, err := s.TakeBackCopies(ctx, "site-a", 0, dbtest.T0)
		return err
	}}
}
