package store_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPeopleOnEveryDatabase(t *testing.T) { dbtest.Run(t, ownersAreListedOnce) }

func ownersAreListedOnce(t *testing.T, f dbtest.Fixture) {
	q := newQueue(t, f)
	for _, owner := range []string{"Zoe", "", "Carla", "Zoe"} {
		if _, err := q.AppendEntry(t.Context(), "site-x", q.ids["a"], dbtest.T0,
			func([]federation.Entry) (logdb.NewEntry, error) {
				return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: owner}}, nil
			}); err != nil {
			t.Fatal(err)
		}
	}
	got, err := q.People(t.Context(), "site-x")
	if err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "people", got, []string{"Carla", "Zoe"})
}
