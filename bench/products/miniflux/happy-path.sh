# Creates a user and a category, and imports two feeds.
set -e
post() { curl -fsS -u ann:test-only-1 "$URL/v1/$1" -H "Content-Type: application/$2" -d "$3"; }

post users json '{"username": "bob", "password": "test-only-2"}'
post categories json '{"title": "News"}'
post import xml '<opml version="2.0"><body><outline text="Blogs">
  <outline text="Cooking" xmlUrl="http://cooking.test/feed" htmlUrl="http://cooking.test/"/>
  <outline text="Hiking" xmlUrl="http://hiking.test/feed" htmlUrl="http://hiking.test/"/>
</outline></body></opml>'
