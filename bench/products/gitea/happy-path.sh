# Creates a repository, a label, an issue and a comment.
set -e
post() { curl -fsS -H "Authorization: token $(cat "$DSYS_DIR/token")" "$URL/api/v1/$1" --json "$2"; }

post user/repos '{"name": "shop"}'
post repos/ann/shop/labels '{"name": "bug", "color": "#ff0000"}'
issue=$(post repos/ann/shop/issues '{"title": "The cart is empty"}' | jq -e .number)
post "repos/ann/shop/issues/$issue/comments" '{"body": "It happens after a login."}'
