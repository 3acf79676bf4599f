# Creates the ticket that the path resolves.
use strict;
use RT -init;

my ($id, undef, $error) = RT::Ticket->new(RT->SystemUser)->Create(Queue => 'General', Subject => 'No toner');
die $error unless $id;
