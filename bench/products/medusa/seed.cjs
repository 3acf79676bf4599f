// Gives the store's publishable key, which Medusa creates at its first start, a fixed value.

exports.default = ({ container }) =>
  container.resolve('__pg_connection__')('api_key').update({ token: 'pk_test' });
