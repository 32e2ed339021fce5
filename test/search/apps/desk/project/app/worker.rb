# Reminds the team of each ticket once a day.
require_relative 'reminders'

$stdout.sync = true
stopping = false
trap('TERM') { stopping = true }

until stopping
  begin
    Reminders.open do |reminders|
      reminders.take { puts "#{_1} is still open" } until stopping
    end
  rescue StandardError => e
    warn "queue: #{e.message}"
    sleep 1
  end
end
