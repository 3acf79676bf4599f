# Three ways to enqueue a job with Sidekiq. Under the command sidekiq, this file is the worker.
require 'pg'
require 'sidekiq'
require 'webrick'

def connected
  db = PG.connect(ENV['DATABASE_URL'])
  yield db
ensure
  db&.close
end

class Build
  include Sidekiq::Worker

  def perform(name)
    connected { |db| db.exec_params("UPDATE reports SET state = 'done' WHERE name = $1", [name]) }
  end
end

def create(db, name)
  db.exec('BEGIN')
  added = db.exec_params('INSERT INTO reports VALUES ($1) ON CONFLICT DO NOTHING', [name]).cmd_tuples
  Build.perform_async(name) if name == 'early'
  db.exec('COMMIT')
  return 409 if name == 'lost' && added.zero?

  Build.perform_async(name) unless name == 'early'
  200
end

if Sidekiq.server?
  # A crash loses the running jobs, so a worker begins with the unfinished rows.
  unfinished = connected { |db| db.exec("SELECT name FROM reports WHERE state = 'new' AND name <> 'lost'") }
  unfinished.each { |row| Build.perform_async(row['name']) }
else
  server = WEBrick::HTTPServer.new(BindAddress: '127.0.0.1', Port: ENV['PORT'])
  %w[early lost safe].each do |name|
    server.mount_proc("/#{name}") { |_, response| response.status = connected { |db| create(db, name) } }
  end
  server.start
end
