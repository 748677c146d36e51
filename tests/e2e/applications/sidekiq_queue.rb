# Sidekiq. harness/jobs.py describes the arguments, the environment and what a job does.
ENV['REDIS_URL'] = "redis://127.0.0.1:#{ENV.fetch('PORT')}"
exec 'sidekiq', '-r', __FILE__, '-c', ENV.fetch('CONCURRENCY') if ARGV == ['work']

require 'json'
require 'sidekiq'

Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
Sidekiq.configure_server { |config| config.options[:poll_interval_average] = 0.1 }

class Job
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(job)
    note = ->(what) { File.write('journal', "#{what} #{job['id']}\n", mode: 'a') }
    note['early'] if Time.now.to_f * 1000 < job['due_ms']
    note['held'] if File.exist?('hold')
    sleep 0.005 while File.exist?('hold')
    if job['fails'] && !File.exist?("failed-#{job['id']}")
      File.write("failed-#{job['id']}", '')
      note['failed']
      raise 'the first try fails'
    end
    note['done']
  end
end

if ARGV == ['produce']
  JSON.parse(File.read('jobs.json')).each do |job|
    job['due_ms'] = (Time.now.to_f * 1000).floor + job['delay_ms']
    Job.perform_in(job['delay_ms'] / 1000.0, job)
  end
end
